package fsm_test

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func TestDeadTimeIsNotCharged(t *testing.T) {
	const worked, silent = 4 * time.Minute, 6 * time.Minute
	expire := func(silent time.Duration) func(fsm.View) fsm.Command {
		return func(v fsm.View) fsm.Command {
			return &fsm.Expire{Token: v.Experiment(1).Token, LeaderEpoch: v.LeaderEpoch(), Silent: fsm.Duration(silent)}
		}
	}
	remove := func(fsm.View) fsm.Command { return &fsm.Remove{Node: "a", Off: true, Silent: fsm.Duration(silent)} }
	for name, c := range map[string]struct {
		version int
		loss    func(fsm.View) fsm.Command
		charged time.Duration
		audited bool
	}{
		"expired":                 {fsm.Version18, expire(silent), worked, true},
		"silent before its start": {fsm.Version18, expire(time.Hour), 0, true},
		"removed":                 {fsm.Version18, remove, worked, false},
		"an older state":          {fsm.Version17, expire(silent), worked + silent, false},
	} {
		t.Run(name, func(t *testing.T) {
			l := foundedAs(t, c.version)
			l.ok(&fsm.Submit{Spec: sweep(1)})
			l.ok(&fsm.LeaderEpoch{Node: "a"})
			token := l.ok(&fsm.Assign{Experiment: 1, Node: "a", GPUs: []string{"a-0"}, Lease: fsm.Duration(5 * time.Minute)}).Token
			l.ok(&fsm.Start{Token: token, Node: "a", BootID: "b"})
			l.now = l.now.Add(worked + silent)
			l.ok(c.loss(l.state.View()))

			v := l.state.View()
			want := fsm.Millis(c.charged.Milliseconds())
			var usage fsm.Used
			v.Usage(0, l.now, func(_ fsm.UsageKey, u fsm.Used) { usage.Add(u) })
			if own := v.UsedBy(l.experiment(1), l.now); usage.GPUTime != want || own.GPUTime != want || own.Waited != 0 {
				t.Errorf("usage %+v, the experiment's %+v, want %d ms of GPU time", usage, own, want)
			}
			if share := v.Shares(l.now).GPUTime; share > want || share < want*99/100 {
				t.Errorf("fair share charges %d ms, want %d ms", share, want)
			}
			if got := time.Duration(v.Attempt(token).Offline); got != worked+silent-c.charged {
				t.Errorf("offline for %s", got)
			}
			for newest := range v.Audit(0) {
				if strings.Contains(newest.Sentence.String(), "a went offline") != c.audited {
					t.Errorf("the audit log ends with %q", newest.Sentence)
				}
				break
			}
		})
	}
}
