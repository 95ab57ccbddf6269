package saves

import (
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
)

const (
	// firstSave is how long the first save of a series may take to get another file.
	firstSave = 5 * time.Second
	// setGap is the longest pause between two files of one save, besides the time to write them.
	setGap = 2 * time.Second
	// pairGap is the same for two files that an earlier save wrote in that order.
	pairGap = 10 * time.Second
)

// writingTime estimates how long a slow disk takes to write a file.
func writingTime(f runs.File) time.Duration { return time.Duration(f.Size/(50<<20)) * time.Second }

// Checkpoints recognizes the checkpoints that a running job completes. The zero value is ready to
// use.
type Checkpoints struct {
	series  map[string]runs.File // the newest finished file of each pattern
	newest  runs.File            // of the latest checkpoint
	settles time.Time            // when that checkpoint counts as complete; zero once it does
}

// Pending reports whether a checkpoint may still get more files.
func (c *Checkpoints) Pending() bool { return !c.settles.IsZero() }

// Observe takes the files of a directory in which no save is in progress. It returns the newest
// file of a checkpoint once, when that is complete.
//
// Only the highest grade among the files counts, because a program that writes both weights and a
// full state resumes from the latter.
func (c *Checkpoints) Observe(files []runs.File, now time.Time) (runs.File, bool) {
	series := map[string]runs.File{}
	grades := map[string]grade{}
	top := unrelated
	for _, f := range files {
		g := gradeOf(f.Path)
		if g < note {
			continue
		}
		if p := Pattern(f.Path); f.Size > 0 && !f.Modified.Before(series[p].Modified) {
			series[p] = f
			grades[p] = g
			top = max(top, g)
		}
	}
	var newest runs.File
	var settles time.Time
	for p, f := range series {
		if f.Modified.Equal(c.series[p].Modified) {
			continue
		}
		if due := earliest(f.Modified, now).Add(c.patience(p, series)); due.After(settles) {
			settles = due
		}
		if grades[p] == top && f.Modified.After(newest.Modified) {
			newest = f
		}
	}
	c.series = series
	switch {
	case newest.Path != "":
		c.newest = newest
		c.settles = settles
	case c.Pending() && !settles.IsZero(): // another file of the same save
		c.settles = settles
	}
	if !c.Pending() || now.Before(c.settles) {
		return runs.File{}, false
	}
	c.settles = time.Time{}
	return c.newest, true
}

func earliest(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// patience returns how long after the new file of a series the rest of its save may still come.
func (c *Checkpoints) patience(p string, series map[string]runs.File) (wait time.Duration) {
	was, known := c.series[p]
	if !known {
		return firstSave // the first save does not show how many files it has
	}
	for q, partner := range c.series {
		gap := partner.Modified.Sub(was.Modified)
		lag := series[p].Modified.Sub(series[q].Modified)
		// A partner that is closer to the new file than to the old one started this save.
		if gap > 0 && gap <= pairGap+writingTime(partner) && lag > gap+gap/4 {
			wait = max(wait, 2*gap+setGap)
		}
	}
	return wait
}
