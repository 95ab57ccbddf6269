//go:build full

package worker

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// restoreFunc implements resume.Restorer.
type restoreFunc func(attempt int, into string) (archive.Restored, error)

func (f restoreFunc) Restore(_ context.Context, run runs.Ref, into string, _ func(string) bool) (archive.Restored, error) {
	return f(run.Attempt, into)
}

func restoreFiles(into, text string, names ...string) error {
	err := os.Mkdir(into, 0o755)
	for _, name := range names {
		err = errors.Join(err, os.WriteFile(filepath.Join(into, name), []byte(text), 0o644))
	}
	return err
}

func TestAnAttemptInheritsOneState(t *testing.T) {
	for name, c := range map[string]struct {
		second  archive.Restored
		err     error
		want    string // the contents of "last" and "best"
		missing string
	}{
		"complete": {second: archive.Restored{Complete: true}, want: "2"},
		"partial":  {second: archive.Restored{Missing: []string{"best"}}, want: "2", missing: "files of attempt 2: best"},
		"quiet snapshot": {
			second: archive.Restored{Complete: true, HeldBack: []string{"last"}, Evidence: runs.Evidence{Cause: runs.CauseOpen, Path: "last"}},
			want:   "2", missing: "last was still open for writing. Held back: last. To fetch a final version: cvlab get 1 last --attempt 2",
		},
		"damaged old file": {second: archive.Restored{HeldBack: []string{"best"}, Broken: []string{"best"}}, want: "11", missing: "Held back: best"},
		"damaged new file": {second: archive.Restored{HeldBack: []string{"new"}, Broken: []string{"new"}}, want: "2", missing: "Held back: new"},
		"lost":             {err: fs.ErrNotExist, want: "11", missing: "attempt 2 were lost"},
	} {
		t.Run(name, func(t *testing.T) {
			tell(t, func(t *testing.T, l *lab) {
				l.restorer = restoreFunc(func(attempt int, into string) (archive.Restored, error) {
					if attempt == 1 {
						return archive.Restored{Complete: true}, restoreFiles(into, "1", "last", "best")
					}
					return c.second, errors.Join(c.err, restoreFiles(into, "2", "last"))
				})
				l.start()
				r := l.begun()
				for range 2 {
					l.failed(r)
					r = l.again(r)
				}
				last, _ := os.ReadFile(filepath.Join(r.dir, "last"))
				best, _ := os.ReadFile(filepath.Join(r.dir, "best"))
				restored := l.member.attempt(r.order.Attempt.Token).Restored
				if got := string(last) + string(best); got != c.want || restored == nil || !strings.Contains(restored.Missing.String(), c.missing) {
					t.Errorf("it has %q and records %+v, want %q and %q", got, restored, c.want, c.missing)
				}
			})
		})
	}
}

func TestUnreachableFilesAreAwaitedAsLongAsTheyTook(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.restorer = restoreFunc(func(int, string) (archive.Restored, error) { return archive.Restored{}, errors.New("unreachable") })
		l.start()
		first := l.begun()
		time.Sleep(20 * time.Minute)
		l.failed(first)
		next := func() *fsm.Attempt {
			o := l.member.assignAgain(first.order.Experiment.ID)
			synctest.Wait()
			return l.member.attempt(o.Attempt.Token)
		}
		if a := next(); !a.Lacks || !strings.Contains(a.Message.String(), "waiting up to") {
			t.Fatalf("the second attempt is %s: %s", a.State, a.Message)
		}
		time.Sleep(20 * time.Minute)
		if a := next(); a.StartedAt.IsZero() || !strings.Contains(a.Anew.String(), "did not respond") {
			t.Errorf("the third attempt is %s: %s%s", a.State, a.Message, a.Anew)
		}
	})
}
