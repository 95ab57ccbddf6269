//go:build full

package main

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// originalLab is a lab whose first machine has the original of the shared dataset big.
type originalLab struct {
	privateDisks
	asMember string // a command that switches to a member who does not own it
}

func newOriginalLab(t testing.TB, files int, umask string) originalLab {
	o := diskOptions{args: []string{"--sim-gpus", "1"}, argsOf: map[string][]string{"m1": {"--accounts", "person"}}}
	if *costProgram != "" {
		o.env = []string{programVariable + *costProgram}
	}
	l := originalLab{privateDisks: newPrivateDisksWith(t, o)}
	l.asMember = "export CVLAB_TOKEN=" + regexp.MustCompile(`cvu_\S+`).FindString(l.sh("cvlab token create --user bo")) + "; "
	l.sh(l.asMember + "cvlab run --no-code -f -- true") // this assigns her an ID
	l.sh(fmt.Sprintf(`owner=$(cvlab run --no-code -f -- id -u | grep -xE '[0-9]+'); umask %s; mkdir big; cd big
for d in $(seq %d); do mkdir $d; for f in $(seq 500); do echo $d $f >$d/$f; done; done
chown -R "$owner" .; cvlab dataset add big . --lab`, umask, files/500))
	return l
}

func (l originalLab) sh(script string) string {
	l.t.Helper()
	return l.mustOn(l.machines[0], script)
}

// run has the member run a script on the original, and returns the number of new inodes in the
// cache.
func (l originalLab) run(script string, want fsm.Status) (d api.Detail, inodes int) {
	l.t.Helper()
	before := l.inodes()
	out := l.sh(l.asMember + "cvlab run --no-code --device m1 --dataset big -- sh -ec '" + script + "'")
	id, err := strconv.ParseUint(regexp.MustCompile(`run (\d+)`).FindStringSubmatch(out)[1], 10, 64)
	l.must(err)
	l.eventually(costPatience, "the end of the run", func() bool { return l.get(l.machines[0], id).EndedAt != nil })
	return l.waitStatus(l.machines[0], id, want), l.inodes() - before
}

func (l originalLab) inodes() (count int) {
	views, err := filepath.Glob(filepath.Join(l.machines[0].Dir, "trees/*/views"))
	l.must(err)
	for _, dir := range views {
		l.must(filepath.WalkDir(dir, func(string, fs.DirEntry, error) error { count++; return nil }))
	}
	return count
}

// The dataset is large enough for the planner to wait until the machine has prepared it.
func TestAMemberRunsOnALargeOriginal(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	const files = 2500
	l := newOriginalLab(t, files, "022")
	for _, change := range []string{"true", "touch big/README"} {
		l.sh(change)
		if _, inodes := l.run("cd data/big; echo x >>1/1; grep -q x 1/1; test ! -e README", fsm.Completed); inodes > files/100 {
			t.Errorf("after %q, the run took %d inodes; a mapping needs Linux 5.19", change, inodes)
		}
	}
	// A private file rules the mapping out. The retry has another version than its submission.
	failed, _ := l.run("cat data/big/key", fsm.Failed)
	l.sh(`cd big; test "$(cat 1/1)" = "1 1"; echo shared >key; chmod 600 key; chown --reference . key; cvlab dataset update big`)
	l.sh(l.asMember + "cvlab retry --dataset big " + word(failed.ID))
	l.waitStatus(l.machines[0], failed.ID, fsm.Completed)
	if out := l.sh("cvlab logs " + word(failed.ID)); !strings.Contains(out, "shared") {
		t.Errorf("the retry printed %q", out)
	}
}

// BenchmarkSharedOriginal measures a member's first run on another's original, and her first after
// the owner has added a file. A private original cannot be ID-mapped. Run it as root:
//
//	go test -tags full ./cmd/cvlab -run '^$' -bench SharedOriginal -benchtime 1x -timeout 1h
func BenchmarkSharedOriginal(b *testing.B) {
	for _, kind := range []struct{ name, umask string }{{"public", "022"}, {"private", "077"}} {
		for _, files := range []int{20_000, 200_000} {
			b.Run(fmt.Sprint(kind.name, "/", files), func(b *testing.B) {
				l := newOriginalLab(b, files, kind.umask)
				for _, step := range []string{"first", "added"} {
					d, inodes := l.run("test -s data/big/1/1", fsm.Completed)
					a := d.Attempts[0]
					b.ReportMetric(float64(inodes), step+"-inodes")
					for name, took := range map[string]time.Duration{"queued": a.AssignedAt.Sub(d.CreatedAt), "held": a.EndedAt.Sub(a.AssignedAt)} {
						b.ReportMetric(took.Seconds(), step+"-"+name+"-s")
					}
					l.sh("touch big/README")
				}
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}
