package metrics

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
)

// The race detector is the main judge of this test. The files are large enough to be read in parts.
func TestARunIsReadWhileItIsUpdated(t *testing.T) {
	padding := strings.Repeat("x", 4000)
	for name, c := range map[string]struct{ head, row string }{
		runs.Output:   {"", "epoch %d loss 0.5\n%s\n"},
		"metrics.csv": {"step,loss,note\n", "%d,0.5,%s\n"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlace(t)
			done := make(chan struct{})
			var readers sync.WaitGroup
			for _, read := range []func(){
				func() { p.run.Notes() },
				func() { p.run.Logs() },
				func() { p.run.Series() },
				func() { _, _ = p.run.History() },
				func() { _, _ = p.run.Chart("loss", Window{From: 0, To: math.Inf(1), Want: 10}) },
			} {
				readers.Go(func() {
					for {
						select {
						case <-done:
							return
						default:
							read()
						}
					}
				})
			}
			defer readers.Wait()
			defer close(done)
			const rows = 310
			var text strings.Builder
			text.WriteString(c.head)
			for step := 1; step <= rows; step++ {
				fmt.Fprintf(&text, c.row, step, padding)
				if text.Len() > alwaysWhole && step%5 == 0 {
					p.write(name, text.String())
					p.update(true)
				}
			}
			if all := p.run.Series(); len(all) == 0 || all[len(all)-1].All.N != rows {
				t.Errorf("got %+v, want %d values", all, rows)
			}
		})
	}
}
