package printed

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
)

// counting returns the output of a program that prints format for each number from first to last.
func counting(format string, first, last int) string {
	var b strings.Builder
	for i := first; i <= last; i++ {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func barOf(total int) string { return fmt.Sprintf("\r 50%%%%|██| %%d/%d [00:01<00:01]", total) }

// resumedTracker returns the tracker of an attempt that continues a first one.
func resumedTracker(before, after string) Tracker {
	var first Tracker
	first.Read([]byte(before+"\n"), false, 0)
	own := Continuing(&first, &first)
	own.Read([]byte(after+"\n"), false, 0)
	return own
}

// namedEpochs returns the epochs that an output names.
func namedEpochs(output string) history.Curve {
	var list []history.Point
	r := newPrintedReader()
	r.onEpoch = func(p formats.Point) {
		list = append(list, history.Point{Step: p.Step, Epoch: p.Epoch, Value: p.Value})
	}
	r.Feed([]byte(output+"\n"), func(string, formats.Point) {})
	return history.Curve{Len: int64(len(list)), At: func(i int64) history.Point { return list[i] }}
}

func TestJudge(t *testing.T) {
	const epoch = "Epoch %d/20\n"
	for name, c := range map[string]struct {
		before, after string
		elapsed       time.Duration // the first attempt took 10 minutes, which is the default
		want          history.Continuation
	}{
		"continues":                       {counting(epoch, 1, 8), counting(epoch, 9, 10), 0, history.Continued},
		"repeats the saved epoch":         {counting(epoch, 1, 8), counting(epoch, 7, 9), 0, history.Continued},
		"has not passed yet":              {counting(epoch, 1, 8), counting(epoch, 5, 8), 0, history.Undecided},
		"starts over":                     {counting(epoch, 1, 8), counting(epoch, 1, 5), 0, history.StartedOver},
		"starts over, and was seen late":  {counting(epoch, 1, 8), counting(epoch, 1, 20), 0, history.StartedOver},
		"has barely started over":         {counting(epoch, 1, 8), counting(epoch, 1, 2), 0, history.Undecided},
		"claims to resume":                {counting(epoch, 1, 8), "Resuming at epoch 9\n", 0, history.Undecided},
		"claims to resume, but does not":  {counting(epoch, 1, 8), "Resuming at epoch 9\n" + counting(epoch, 1, 5), 0, history.StartedOver},
		"repeats its first epoch":         {counting(epoch, 1, 2), counting(epoch, 1, 20), 0, history.Undecided},
		"mentions its best epoch":         {counting(epoch, 1, 8), counting("best epoch 1\n"+epoch, 9, 10), 0, history.Continued},
		"prints its config":               {"epoch=100\n" + counting("epoch %d\n", 0, 8), "epoch=100\n" + counting("epoch %d\n", 9, 10), 0, history.Continued},
		"replays its history":             {counting(epoch, 1, 8), counting(epoch, 1, 9), 20 * time.Second, history.Continued},
		"counts the remaining epochs":     {counting(epoch, 1, 8), counting("Epoch %d/12\n", 1, 2), 0, history.Continued},
		"has too few epochs left":         {counting(epoch, 1, 3), counting("Epoch %d/5\n", 1, 5), 0, history.Undecided},
		"states its batches":              {"Batches per epoch: 500\n" + counting(epoch, 1, 8), "Batches per epoch: 500\n" + counting(epoch, 1, 2), 0, history.Undecided},
		"has no progress":                 {"hello", "hello", 0, history.Undecided},
		"bar that skips ahead":            {counting(barOf(900), 0, 300), counting(barOf(900), 0, 0) + counting(barOf(900), 291, 310), 0, history.Continued},
		"bar that runs through the past":  {counting(barOf(900), 0, 300), counting(barOf(900), 0, 200), 20 * time.Second, history.Undecided},
		"bar over the remaining steps":    {counting(barOf(900), 0, 300), counting(barOf(610), 0, 20), 0, history.Continued},
		"bar that starts over":            {counting(barOf(900), 0, 300), counting(barOf(900), 0, 200), 0, history.StartedOver},
		"bar for each epoch":              {counting(barOf(90), 0, 90) + counting(barOf(90), 0, 30), counting(barOf(90), 0, 80), 0, history.Undecided},
		"bar of the first epoch":          {counting(barOf(90), 0, 90), counting(barOf(90), 0, 80), 0, history.Undecided},
		"bars for each epoch, with names": {counting("Epoch %d: 9%%|█| 9/90 [\n", 0, 5), counting("Epoch %d: 0%%|█| 0/90 [\n", 5, 6), 0, history.Continued},
	} {
		t.Run(name, func(t *testing.T) {
			own := resumedTracker(c.before, c.after)
			if c.elapsed == 0 {
				c.elapsed = 10 * time.Minute
			}
			pairs := []history.Pair{{Before: namedEpochs(c.before), After: namedEpochs(c.after), Named: true}}
			bar := own.Bars()
			bar.Took = 10 * time.Minute
			if got, _ := history.Confirm(history.ScaleOf(pairs, bar.Took), bar, c.elapsed); got != c.want {
				t.Errorf("got %d, want %d", got, c.want)
			}
		})
	}
}

// A restart of a long run is found before the next pause would lose more work.
func TestJudgeLongRun(t *testing.T) {
	for epochs, want := range map[int]history.Continuation{3: history.Undecided, 5: history.StartedOver} {
		pair := history.Pair{Before: namedEpochs(counting("Epoch %d\n", 1, 100)), After: namedEpochs(counting("Epoch %d\n", 1, epochs)), Named: true}
		scale := history.ScaleOf([]history.Pair{pair}, 10*time.Hour)
		if got, _ := history.Confirm(scale, history.Scale{}, time.Duration(epochs)*5*time.Minute); got != want {
			t.Errorf("after %d epochs: %d", epochs, got)
		}
	}
}

func TestProgressContinues(t *testing.T) {
	for name, c := range map[string]struct {
		before, after string
		want          Progress
	}{
		"epochs from 0":        {counting("Epoch %d/10\n", 0, 4), "Epoch 5/10", Progress{Epoch: 6, Epochs: 10, Fraction: 0.5}},
		"batches per epoch":    {"", "Batches per epoch: 500\nepoch: 2, loss: 0.5", Progress{Epoch: 2}},
		"remaining steps":      {counting(barOf(100), 0, 40), counting(barOf(60), 0, 10), Progress{Fraction: 0.5}},
		"bar over the epochs":  {"Epoch: 40%|██| 4/10 [", "Epoch: 16%|██| 1/6 [", Progress{Epoch: 6, Epochs: 10, Fraction: 0.5}},
		"total announced once": {"Scheduled epochs: 10\nepoch 1\nepoch 5", "epoch 6", Progress{Epoch: 6, Epochs: 10, Fraction: 0.5}},
		"starts over":          {counting("Epoch %d/10\n", 1, 4), "Epoch 1/10\nEpoch 2/10", Progress{Epoch: 2, Epochs: 10, Fraction: 0.1}},
	} {
		own := resumedTracker(c.before, c.after)
		if got, ok := own.Now(); !ok || got.Epoch != c.want.Epoch || got.Epochs != c.want.Epochs || math.Abs(got.Fraction-c.want.Fraction) > 1e-9 {
			t.Errorf("%s: got %+v, %t; want %+v", name, got, ok, c.want)
		}
	}
}
