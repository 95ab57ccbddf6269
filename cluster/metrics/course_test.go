package metrics

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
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

// resumedTracker returns the trackers of a first attempt and of one that continues it.
func resumedTracker(before, after string) (first, own Tracker) {
	first.Read([]byte(before+"\n"), false, 0)
	own = Continuing(&first, &first)
	own.Read([]byte(after+"\n"), false, 0)
	return first, own
}

func TestJudge(t *testing.T) {
	const epoch = "Epoch %d/20\n"
	for name, c := range map[string]struct {
		before, after string
		elapsed       time.Duration // the first attempt took 10 minutes, which is the default
		want          Continuation
	}{
		"continues":                       {counting(epoch, 1, 8), counting(epoch, 9, 10), 0, Continued},
		"repeats the saved epoch":         {counting(epoch, 1, 8), counting(epoch, 7, 9), 0, Continued},
		"has not passed yet":              {counting(epoch, 1, 8), counting(epoch, 5, 8), 0, Undecided},
		"starts over":                     {counting(epoch, 1, 8), counting(epoch, 1, 5), 0, StartedOver},
		"starts over, and was seen late":  {counting(epoch, 1, 8), counting(epoch, 1, 20), 0, StartedOver},
		"has barely started over":         {counting(epoch, 1, 8), counting(epoch, 1, 2), 0, Undecided},
		"claims to resume":                {counting(epoch, 1, 8), "Resuming at epoch 9\n", 0, Undecided},
		"claims to resume, but does not":  {counting(epoch, 1, 8), "Resuming at epoch 9\n" + counting(epoch, 1, 5), 0, StartedOver},
		"repeats its first epoch":         {counting(epoch, 1, 2), counting(epoch, 1, 20), 0, Undecided},
		"mentions its best epoch":         {counting(epoch, 1, 8), counting("best epoch 1\n"+epoch, 9, 10), 0, Continued},
		"prints its config":               {"epoch=100\n" + counting("epoch %d\n", 0, 8), "epoch=100\n" + counting("epoch %d\n", 9, 10), 0, Continued},
		"replays its history":             {counting(epoch, 1, 8), counting(epoch, 1, 9), 20 * time.Second, Continued},
		"counts the remaining epochs":     {counting(epoch, 1, 8), counting("Epoch %d/12\n", 1, 2), 0, Continued},
		"has too few epochs left":         {counting(epoch, 1, 3), counting("Epoch %d/5\n", 1, 5), 0, Undecided},
		"quotes its epochs":               {counting("{'loss': '0.5', 'epoch': '%d'}\n", 1, 4), counting("{'epoch': '%d.5'}\n", 4, 5), 0, Continued},
		"has no progress":                 {"hello", "hello", 0, Undecided},
		"bar that skips ahead":            {counting(barOf(900), 0, 300), counting(barOf(900), 0, 0) + counting(barOf(900), 291, 310), 0, Continued},
		"bar that runs through the past":  {counting(barOf(900), 0, 300), counting(barOf(900), 0, 200), 20 * time.Second, Undecided},
		"bar over the remaining steps":    {counting(barOf(900), 0, 300), counting(barOf(610), 0, 20), 0, Continued},
		"bar that starts over":            {counting(barOf(900), 0, 300), counting(barOf(900), 0, 200), 0, StartedOver},
		"bar for each epoch":              {counting(barOf(90), 0, 90) + counting(barOf(90), 0, 30), counting(barOf(90), 0, 80), 0, Undecided},
		"bar of the first epoch":          {counting(barOf(90), 0, 90), counting(barOf(90), 0, 80), 0, Undecided},
		"bars for each epoch, with names": {counting("Epoch %d: 9%%|█| 9/90 [\n", 0, 5), counting("Epoch %d: 0%%|█| 0/90 [\n", 5, 6), 0, Continued},
	} {
		t.Run(name, func(t *testing.T) {
			first, own := resumedTracker(c.before, c.after)
			if c.elapsed == 0 {
				c.elapsed = 10 * time.Minute
			}
			was, now := first.Courses(), own.Courses()
			byEpochs := Past{First: was.Epochs, Last: was.Epochs, Took: 10 * time.Minute}.Judge(now.Epochs, c.elapsed)
			byBar := Past{First: was.Bar, Last: was.Bar, Took: 10 * time.Minute}.Judge(now.Bar, c.elapsed)
			if byEpochs+byBar != c.want || min(byEpochs, byBar) != Undecided {
				t.Errorf("by epochs %d, by the bar %d; want %d from one of them", byEpochs, byBar, c.want)
			}
		})
	}
}

// A restart of a long run is found before the next pause would lose more work.
func TestJudgeLongRun(t *testing.T) {
	past := Past{First: Span(1, 100, 100), Last: Span(1, 100, 100), Took: 10 * time.Hour}
	if got := past.Judge(Span(1, 3, 3), 13*time.Minute); got != Undecided {
		t.Errorf("after 13 minutes: %d", got)
	}
	if got := past.Judge(Span(1, 5, 5), 25*time.Minute); got != StartedOver {
		t.Errorf("after 25 minutes: %d", got)
	}
}

func TestProgressContinues(t *testing.T) {
	for name, c := range map[string]struct {
		before, after string
		want          Progress
	}{
		"epochs from 0":        {counting("Epoch %d/10\n", 0, 4), "Epoch 5/10", Progress{Epoch: 6, Epochs: 10, Fraction: 0.5}},
		"remaining epochs":     {counting("Epoch %d/10\n", 1, 4), counting("Epoch %d/6\n", 1, 2), Progress{Epoch: 6, Epochs: 10, Fraction: 0.5}},
		"remaining steps":      {counting(barOf(100), 0, 40), counting(barOf(60), 0, 10), Progress{Fraction: 0.5}},
		"bar over the epochs":  {"Epoch: 40%|██| 4/10 [", "Epoch: 16%|██| 1/6 [", Progress{Epoch: 6, Epochs: 10, Fraction: 0.5}},
		"total announced once": {"Scheduled epochs: 10\nepoch 1\nepoch 5", "epoch 6", Progress{Epoch: 6, Epochs: 10, Fraction: 0.5}},
		"starts over":          {counting("Epoch %d/10\n", 1, 4), "Epoch 1/10\nEpoch 2/10", Progress{Epoch: 2, Epochs: 10, Fraction: 0.1}},
	} {
		_, own := resumedTracker(c.before, c.after)
		if got, ok := own.Now(); !ok || got.Epoch != c.want.Epoch || got.Epochs != c.want.Epochs || math.Abs(got.Fraction-c.want.Fraction) > 1e-9 {
			t.Errorf("%s: got %+v, %t; want %+v", name, got, ok, c.want)
		}
	}
}
