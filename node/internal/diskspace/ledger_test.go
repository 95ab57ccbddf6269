package diskspace

import (
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// play applies moves such as "a+40" to a disk with a floor of 80, one measurement each, and returns
// the stops. Writer x is not a run, "a." ends run a, and "a+1,b+2" are simultaneous.
func play(t *testing.T, free int64, moves string) string {
	t.Helper()
	l := ledger{floor: 80}
	runs := map[fsm.Token]reading{}
	l.update(free, runs)
	name := func(token fsm.Token) string {
		if token.IsZero() {
			return "x"
		}
		return string(rune(token.Index))
	}
	var stops []string
	for move := range strings.FieldsSeq(moves) {
		for part := range strings.SplitSeq(move, ",") {
			token := fsm.Token{Index: uint64(part[0])}
			r, known := runs[token]
			var n int64
			if part[1] != '.' {
				if _, err := fmt.Sscan(part[1:], &n); err != nil {
					t.Fatal(err)
				}
			}
			if free -= n; part[0] != 'x' {
				runs[token] = reading{used: r.used + n, active: (r.active || !known) && part[1] != '.'}
			}
		}
		l.update(free, runs)
		if stop, cause := l.decide(); !stop.IsZero() {
			stops = append(stops, fmt.Sprintf("%s for %s at %d", name(stop), name(cause.run), free))
			runs[stop] = reading{used: runs[stop].used}
		}
		l.closeStep()
	}
	return strings.Join(stops, ", ")
}

func TestWhichRunIsStopped(t *testing.T) {
	for name, c := range map[string]struct {
		free        int64
		moves, want string
	}{
		"nobody above half of the floor":            {1000, "a+900 a+60", ""},
		"the one that fills the disk":               {1000, "a+5,b+0 b+900 a+1,b+60", "b for b at 34"},
		"one that takes everything at once":         {1000, "a+5 b+990", "b for b at 5"},
		"the fast one, not the large one":           {5000, "a+4500 b+400 a+1,b+65", "b for b at 34"},
		"each of several that keep writing":         {200, "a+80,b+75 a+6,b+5 b+10", "a for a at 34, b for b at 24"},
		"nobody for another program's files":        {1000, "a+100 x+870,a+1 x+25,a+1", ""},
		"no small writer on a disk that is short":   {30, "a+1 a+2 a-2 a+2 a+1", ""},
		"not the checkpoint after a neighbor":       {500, "a+0,b+0 b+465 a+12 a-12", "b for b at 35"},
		"a victim, just before the disk is full":    {500, "a+0,b+0 b+465 a+12 a+12", "b for b at 35, a for b at 11"},
		"the victim of a finished run":              {500, "a+0 b+450 b. a+20 a+15", "a for b at 15"},
		"the victim of another program":             {500, "a+0 x+450 a+20 a+15", "a for x at 15"},
		"a run that started on a nearly full disk":  {1000, "b+900 b. a+30 a+35", "a for a at 35"},
		"the cause, not a checkpoint in its shadow": {500, "a+0,b+0 b+450 a+12,b+4", "b for b at 34"},
		"nobody for writes before there was space":  {1000, "a+900 x-2000 x+2070 a+12", "a for x at 18"},
	} {
		if got := play(t, c.free, c.moves); got != c.want {
			t.Errorf("%s: stopped %q, want %q", name, got, c.want)
		}
	}
}
