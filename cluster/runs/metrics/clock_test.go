package metrics

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// cvlab-kit writes no times; a run that is watched has them all the same.
func TestTimesOfAWatchedRun(t *testing.T) {
	p := newPlace(t)
	times := func() string {
		list, err := p.run.Chart("loss", Window{To: 1000, Want: 100})
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		for _, v := range list {
			fmt.Fprintf(&b, "%v:%vh ", v.To, v.Wall/3600)
		}
		return b.String()
	}
	p.write("a.csv", "step,loss\n1,9\n") // at 1 h; each look takes one more
	p.update(true)
	p.write("a.csv", "step,loss\n1,9\n2,8\n3,7\n")
	p.update(true)
	if got, want := times(), "1:1h 2:2h 3:3h "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	p.open() // the node starts anew and remembers
	p.write("a.csv", "step,loss\n1,9\n2,8\n3,7\n4,6\n")
	p.update(true)
	if got, want := times(), "1:1h 2:2h 3:3h 4:5h "; got != want {
		t.Errorf("after a restart: got %s, want %s", got, want)
	}
	p.write("a.csv", "step,loss\n1,9\n2,3\n") // it went back to step 1 and on from there
	p.update(true)
	if got, want := times(), "1:1h 2:7h "; got != want {
		t.Errorf("after going back: got %s, want %s", got, want)
	}
	p.write("b.csv", "step,acc\n100,1\n")
	p.update(true)
	if list, err := p.run.Chart("acc", Window{To: 1000, Want: 100}); err != nil || !math.IsNaN(list[0].Wall) {
		t.Errorf("seen once, only after it was there: %+v, %v", list, err)
	}
}

func TestClockStaysSmall(t *testing.T) {
	needs.Slow(t)
	var c clock
	for i := 0; i < 100_000; i += 2 {
		c = c.with(sighted{Step: float64(i), At: float64(10 * i)})
	}
	c = c.with(sighted{Step: 99_999, At: 999_990})
	if len(c) > maxSighted+1 || c.at(0) != 0 || c.at(99_999) != 999_990 || math.Abs(c.at(50_001)-500_010) > 1e-6 {
		t.Errorf("%d looks kept, step 50,001 at %v", len(c), c.at(50_001))
	}
}
