package fsm_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
)

const day = 24 * time.Hour

// calendar is a lab that deletes expired files every night.
type calendar struct {
	*lab
	deleted map[uint64]int // day of deletion, by experiment
	project string
}

func newCalendar(t fataler) *calendar {
	return &calendar{lab: foundedAs(t, fsm.Version6), deleted: map[uint64]int{}, project: "p"}
}

func (c *calendar) today() int { return int(c.now.Sub(epoch) / day) }

// ends runs an experiment to completion on the current day.
func (c *calendar) ends(loss float64) uint64 {
	c.t.Helper()
	spec := sweep(1)
	spec.Project = c.project
	id := c.ok(&fsm.Submit{Spec: spec}).Experiments[0]
	token := c.run(id, "a", "a-0")
	c.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted, Results: &fsm.Results{Metrics: []fsm.Metric{{Name: "loss", Last: fsm.Real(loss), Min: fsm.Real(loss), Max: 1}}}})
	c.ok(&fsm.ReportSizes{Node: "a", Runs: []fsm.RunSize{{Token: token, Bytes: 100}}})
	return id
}

// night advances the clock by a day and deletes expired files, as the leader does.
func (c *calendar) night() {
	c.t.Helper()
	c.now = c.now.Add(day)
	v := c.state.View()
	if gone := v.Expiries().Expired(c.now, 1000); len(gone) > 0 {
		for _, id := range c.ok(&fsm.DeleteFiles{Experiments: gone, Expired: v.Index()}).Experiments {
			c.deleted[id] = c.today()
		}
	}
}

func (c *calendar) until(day int) {
	for c.today() < day {
		c.night()
	}
}

// Files are deleted when their retention period expires, but never without notice. The best run,
// tagged runs and runs that others need are exempt.
func TestKeepTimes(t *testing.T) {
	c := newCalendar(t)
	c.ok(&fsm.SetProject{Name: "p", Metric: ptr("loss"), Goal: ptr(fsm.Min)})
	old := c.ends(.5)
	best := c.ends(.2)
	tagged := c.ends(.6)
	needed := c.ends(.7)
	c.ok(&fsm.Annotate{Experiments: []uint64{tagged}, Tags: ptr([]string{fsm.KeepTag})})
	c.until(100)
	waits := c.ok(&fsm.Submit{Spec: fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceCPU}, Files: []fsm.EarlierFile{{Name: "last.pt", Experiment: needed, Path: "last.pt"}}}}).Experiments
	c.ok(&fsm.SetKeep{Keep: "720h"}) // the old ones get a week
	late := c.ends(.4)
	c.until(150)
	better := c.ends(.1) // the former best run now has a week
	c.until(160)
	c.ok(&fsm.Annotate{Experiments: []uint64{tagged}, Tags: ptr([]string{})})
	c.ok(&fsm.Cancel{Experiments: waits})
	c.until(400)
	want := map[uint64]int{old: 107, late: 130, best: 157, needed: 161, tagged: 167}
	if diff := cmp.Diff(want, c.deleted); diff != "" {
		t.Errorf("deleted on (-want +got):\n%s", diff)
	}
	if at, why := c.state.View().Expiries().Of(c.experiment(better)); !at.IsZero() || why != fsm.KeptAsBest {
		t.Errorf("the best run goes at %s, kept for %q", at, why)
	}
	if left := c.state.View().Disks()[fsm.Subject{Project: "p"}].Total(); left != 100 {
		t.Errorf("%d bytes are left", left)
	}
}

// Whatever users change, files are deleted only if their run ended long enough ago and is neither
// tagged nor the best, and the deletion was announced a week earlier.
func TestNoFilesGoWithoutNotice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newCalendar(t)
		keeps := rapid.SampledFrom([]fsm.Keep{"", fsm.KeepForever, "24h", "240h", "720h"})
		announced := map[uint64][]time.Time{} // per day, starting with the first
		for range 60 {
			v := c.state.View()
			switch rapid.IntRange(0, 9).Draw(t, "today") {
			case 0, 1, 2, 3:
				c.ends(float64(rapid.IntRange(1, 9).Draw(t, "loss")) / 10)
			case 4:
				c.ok(&fsm.SetProject{Name: "p", Keep: ptr(keeps.Draw(t, "keep"))})
			case 5:
				c.ok(&fsm.SetKeep{Keep: keeps.Draw(t, "usual keep")})
			case 6:
				c.ok(&fsm.SetProject{Name: "p", Metric: ptr("loss"), Goal: ptr(rapid.SampledFrom([]fsm.Goal{fsm.Min, fsm.Max}).Draw(t, "goal"))})
			case 7, 8:
				for e := range v.Experiments() {
					if rapid.IntRange(0, 3).Draw(t, "tag") == 0 {
						c.ok(&fsm.Annotate{Experiments: []uint64{e.ID}, Tags: ptr(rapid.SampledFrom([][]string{{}, {"x", fsm.KeepTag}}).Draw(t, "tags"))})
					}
				}
			}
			v = c.state.View()
			x := v.Expiries()
			for e := range v.Experiments() {
				at, _ := x.Of(e)
				announced[e.ID] = append(announced[e.ID], at)
			}
			c.night()
			for id, on := range c.deleted {
				if on != c.today() {
					continue
				}
				e := v.Experiment(id)
				notice := announced[id]
				if slices.Contains(e.Tags, fsm.KeepTag) || c.now.Sub(e.EndedAt) < day {
					t.Fatalf("on day %d the files of %+v were deleted", on, e)
				}
				for _, at := range notice[max(0, len(notice)-int(fsm.KeepNotice/day)):] {
					if at.IsZero() || at.After(c.now) {
						t.Fatalf("on day %d the files of experiment %d were deleted; the week before it was said: %s", on, id, fmt.Sprint(notice))
					}
				}
			}
			c.keepsBest(v)
		}
	})
}

// keepsBest checks that a project with a goal never loses the files of its previously best run.
func (c *calendar) keepsBest(before fsm.View) {
	p := before.Project("p")
	if p == nil || p.Metric == "" {
		return
	}
	best := 0.0
	found := false
	for e := range before.Experiments() {
		if v := e.Results.Figure(string(p.Goal), p.Metric); e.HasFiles() && (!found || (v < best) == (p.Goal == fsm.Min)) {
			best = v
			found = true
		}
	}
	for e := range c.state.View().Experiments() {
		if e.HasFiles() && e.Results.Figure(string(p.Goal), p.Metric) == best {
			return
		}
	}
	if found {
		c.t.Fatalf("no run is left that reached %v", best)
	}
}
