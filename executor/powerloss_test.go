//go:build full

package executor

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

// One attempt is prepared and finishes, and another is discarded. No power cut leaves a damaged
// record, loses an exit code, or lets an attempt be prepared twice.
func TestPowerLossAtEveryStepOfAnAttempt(t *testing.T) {
	disk := powerloss.New(t)
	open := func(dir, boot string) (*Runner, error) {
		return Open(Options{AttemptsDir: filepath.Join(dir, "attempts"), BootID: boot, Logger: slog.New(slog.DiscardHandler)})
	}
	step := func(err error) powerloss.Moment {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return disk.Now()
	}
	ends := Job{Token: "1-1", Experiment: 1, Attempt: 1, Argv: []string{"true"}, Dir: t.TempDir()}
	unused := Job{Token: "1-2", Experiment: 2, Attempt: 1, Argv: []string{"true"}, Dir: t.TempDir()}
	r, err := open(disk.Dir, "first")
	step(err)
	prepared := step(r.Prepare(t.Context(), ends))
	ended := step(supervisor.WriteExit(r.dir(ends.Token), Exit{Token: ends.Token, Reason: supervisor.ReasonExited, Code: 7}))
	step(r.Prepare(t.Context(), unused))
	discarded := step(r.Discard(t.Context(), unused.Token))

	disk.EachCrash(func(c powerloss.Crash) error {
		r, err := open(c.Dir, "second")
		if err != nil {
			return err
		}
		all, err := r.Recover(t.Context())
		var found Found
		for _, f := range all {
			if err = errors.Join(err, f.Err); f.Token == ends.Token {
				found = f
			}
		}
		switch {
		case err != nil:
			return err
		case c.After(prepared) && !errors.Is(r.Prepare(t.Context(), ends), ErrExists):
			return errors.New("a prepared attempt is forgotten")
		case c.After(ended) && (found.State != Ended || found.Exit.Code != 7):
			return fmt.Errorf("the attempt that has ended with 7 is %v with %+v", found.State, found.Exit)
		case c.After(discarded) && !errors.Is(r.Prepare(t.Context(), unused), ErrTombstone):
			return errors.New("a discarded attempt has no tombstone")
		}
		return nil
	})
}
