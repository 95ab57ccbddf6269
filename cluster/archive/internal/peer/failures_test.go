//go:build full

package peer

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyRepeatedFailuresCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fl := &NewTopology("a", nil, 0, 0).Failures
		broken := errors.New("node b: write /private/path: input/output error")
		// fail ends some copies that have run at once.
		fail := func(copies int, err error) {
			begun := time.Now()
			time.Sleep(time.Second) // on the fake clock
			for range copies {
				fl.Note(t.Context(), "b", begun, err)
			}
		}
		want := func(when string, avoided bool, cause string) {
			t.Helper()
			if got := fl.Outcomes()["b"].Cause; fl.Avoids("b") != avoided || got != cause {
				t.Errorf("%s: avoided: %t, cause: %q", when, fl.Avoids("b"), got)
			}
		}
		fail(4, broken)
		fail(1, ErrBusy)
		fail(1, ErrFull)
		fail(1, broken)
		want("after two failures", false, "")
		fail(1, broken)
		want("after three", true, "input/output error")
		time.Sleep(avoidFor)
		want("when it is due again", false, "input/output error")
		fail(1, broken)
		want("after one more", true, "input/output error")
		time.Sleep(rememberFor)
		fail(1, broken)
		want("much later", false, "")
		fail(1, broken)
		fail(1, broken)
		fl.Clear("b")
		want("after a success", false, "")
	})
}
