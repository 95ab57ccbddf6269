//go:build full

package lab

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
)

// The first error in any goroutine aborts the trial, and deferred cleanup still runs.
func TestATrialEndsWithItsFirstError(t *testing.T) {
	var tr Trial
	first := errors.New("the first")
	put := false
	err := tr.run(t.Context(), func(ctx context.Context) {
		defer func() { put = true }()
		tr.Must(nil)
		var g sync.WaitGroup
		g.Go(func() {
			<-ctx.Done()
			tr.Must(fmt.Errorf("a consequence: %w", context.Cause(ctx)))
		})
		g.Go(func() { tr.Mustf(first, "step %d", 2) })
		tr.Wait(&g)
		t.Error("it went on")
	})
	if !errors.Is(err, first) || err.Error() != "step 2: the first" || !put {
		t.Errorf("got %v, put back: %t", err, put)
	}
	if err := new(Trial).run(t.Context(), func(context.Context) {}); err != nil {
		t.Errorf("nothing went wrong, but %v", err)
	}
}
