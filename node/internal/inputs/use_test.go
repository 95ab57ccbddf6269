//go:build full

package inputs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
)

// A user may edit an environment while a periodic check is already past that file.
func TestAStartDoesNotTrustAnEarlierCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var id trees.ID
		earlier := newCheck()
		earlier.began = time.Now().Add(-time.Second)
		stopped, stop := context.WithCancel(t.Context())
		stop() // so any further check ends as cancelled
		o := &Originals{machine: &machine{background: background{ctx: stopped}}, records: map[trees.ID]*original{id: {check: earlier}}}
		result := make(chan error)
		go func() { result <- o.awaitCheck(t.Context(), id, false) }()
		synctest.Wait()
		close(earlier.decided)
		close(earlier.done)
		if err := <-result; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v instead of the result of a new check", err)
		}
	})
}
