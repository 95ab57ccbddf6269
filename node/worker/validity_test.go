//go:build full

package worker

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

// printing starts an attempt on one GPU that prints a text.
func (l *lab) printing(text string) fsm.Token {
	s := command()
	s.Device = fsm.Device{Kind: fsm.DeviceAuto, Count: 1}
	token := l.member.assign(s, "GPU-0").Attempt.Token
	l.start()
	fixture.Must(l.t, os.WriteFile(l.machine.LogPath(token.String()), []byte(text), 0o600))
	return token
}

func TestSkippedKernelsInvalidateAnAttempt(t *testing.T) {
	const line = "error in deformable_im2col: no kernel image is available for execution on the device\n"
	for name, c := range map[string]struct {
		output                 string
		otherHardware, invalid bool
	}{
		"once":           {output: line},
		"handled":        {output: strings.Repeat("falling back: "+line, 20)},
		"repeated":       {output: strings.Repeat(line, 20), invalid: true},
		"other hardware": {output: strings.Repeat(line, 20), invalid: true, otherHardware: true},
	} {
		tell(t, func(t *testing.T, l *lab) {
			if c.otherHardware {
				l.member.must(&fsm.Grant{Access: fsm.Access{ID: "k", Kind: fsm.AccessJoin, Secret: make([]byte, 32), Uses: 1}})
				l.member.must(&fsm.Admit{Access: "k", Node: fixture.Machine(fixture.NodeC, "c")})
			}
			token := l.printing(c.output)
			l.after(time.Minute)
			if a := l.member.order(token).Attempt; a.Invalid.IsZero() == c.invalid || a.Discarded() != c.otherHardware {
				t.Errorf("%s: invalid = %q, rejected = %q", name, a.Invalid, a.Rejected)
			}
		})
	}
}

func TestAMissingPathIsReported(t *testing.T) {
	dir := t.TempDir()
	for path, want := range map[string]string{dir + "/coco": dir + "/coco", dir: "", "typo.yaml": ""} {
		tell(t, func(t *testing.T, l *lab) {
			token := l.printing("FileNotFoundError: [Errno 2] No such file or directory: '" + path + "'\n")
			l.machine.exit(token.String(), exited(1))
			l.after(time.Second)
			l.wantEnd(token, fsm.ClassUserError, "")
			if got := l.member.order(token).Attempt.Missing; got != want {
				t.Errorf("%s: got %q, want %q", path, got, want)
			}
		})
	}
}
