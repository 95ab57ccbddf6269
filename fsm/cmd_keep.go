package fsm

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Keep is how long the files of runs are kept after their end: a duration as time.Duration writes it, KeepForever, or "" for what is usual: in a
// project the cluster's default, and there for ever.
type Keep string

const (
	// KeepForever keeps files until somebody deletes them.
	KeepForever Keep = "forever"
	// KeepTag is the tag of runs whose files are kept whatever their project says.
	KeepTag = "keep"
	// KeepNotice is how long files stay at least when what has kept them is over: a keep time or a tag was changed, or another run has become the
	// best. People need time to tag what they want to keep.
	KeepNotice = 7 * 24 * time.Hour
	// MinKeep is the shortest keep time.
	MinKeep = 24 * time.Hour
)

// Time is the keep time as a duration, 0 for ever.
func (k Keep) Time() time.Duration {
	d, err := time.ParseDuration(string(k))
	if err != nil {
		return 0
	}
	return d
}

func (k Keep) malformed() message.Message {
	if k == "" || k == KeepForever || k.Time() >= MinKeep {
		return message.Message{}
	}
	return message.New("state.keep_invalid", "keep", string(k))
}

// Keeping is a keep time, and since when it counts.
type Keeping struct {
	Keep Keep `json:"keep,omitempty"`
	// KeepSince is also when the metric was changed by which the best run is found.
	KeepSince time.Time `json:"keep_since,omitzero"`
}

// SetKeep changes the keep time of projects that have none of their own.
type SetKeep struct {
	Keep Keep `json:"keep"`
}

// Kind implements Command.
func (*SetKeep) Kind() string { return "keep" }

func (*SetKeep) since() int { return VersionOfFiles }

func (c *SetKeep) apply(t *tx) Result {
	if why := c.Keep.malformed(); !why.IsZero() {
		return refuse(Invalid, why)
	}
	if c.Keep != t.meta.Keep {
		t.meta.Keeping, t.meta.KeepIndex = Keeping{c.Keep, t.now}, t.index
	}
	return ok()
}

// keepAnew has the keep time of a project count anew when that, or what is best in it, was changed.
func (t *tx) keepAnew(p *Project, old *Project) {
	if old == nil {
		old = &Project{}
	}
	if t.meta.version() < VersionOfFiles || old.Keep == p.Keep && old.Metric == p.Metric && old.Goal == p.Goal {
		return
	}
	p.KeepSince, t.meta.KeepIndex = t.now, t.index
}

// DefaultKeep is the keep time of projects that have none of their own.
func (v View) DefaultKeep() Keep { return cmp.Or(v.meta.Keep, KeepForever) }

// Kept is why a run's files stay though its project has a keep time.
type Kept string

// The reasons.
const (
	KeptByTag    Kept = "tag"
	KeptAsBest   Kept = "best"
	KeptImported Kept = "imported"
)

// Expiries tells when the files of runs are deleted because their keep time is over. It belongs to one view and to one goroutine.
type Expiries struct {
	view     View
	projects map[string]*projectExpiry
}

// Expiries makes an Expiries of this view.
func (v View) Expiries() *Expiries {
	return &Expiries{view: v.whole(), projects: map[string]*projectExpiry{}}
}

// projectExpiry is what has to be known of a project.
type projectExpiry struct {
	keep  time.Duration // 0: for ever
	since time.Time
	best  uint64 // the best run that has files; 0 for none
	// surpassed is when those that were the best once were no longer.
	surpassed map[uint64]time.Time
}

// Of says when the files of a run are deleted; zero for never. Where the project has a keep time and these files stay all the same, it says why.
func (x *Expiries) Of(e *Experiment) (time.Time, Kept) {
	if !e.HasFiles() || e.Hidden {
		return time.Time{}, ""
	}
	p := x.project(e.Project)
	switch {
	case p.keep == 0:
		return time.Time{}, ""
	case slices.Contains(e.Tags, KeepTag):
		return time.Time{}, KeptByTag
	case e.Origin != "": // it may have ended years before it came here
		return time.Time{}, KeptImported
	case e.ID == p.best:
		return time.Time{}, KeptAsBest
	}
	at := e.EndedAt.Add(p.keep)
	for _, notice := range []time.Time{p.since, p.surpassed[e.ID], e.UntaggedAt} {
		if least := notice.Add(KeepNotice); !notice.IsZero() && least.After(at) {
			at = least
		}
	}
	return at, ""
}

// Expired gives the runs whose files are to be deleted at a time, at most so many; what something that waits or runs may need stays.
func (x *Expiries) Expired(now time.Time, most int) (list []uint64) {
	users := x.view.FileUsers()
	for e := range x.view.Experiments() {
		if at, _ := x.Of(e); !at.IsZero() && !at.After(now) && users[e.ID] == 0 {
			if list = append(list, e.ID); len(list) == most {
				break
			}
		}
	}
	return list
}

func (x *Expiries) project(name string) *projectExpiry {
	p := x.projects[name]
	if p != nil {
		return p
	}
	p = &projectExpiry{surpassed: map[uint64]time.Time{}}
	x.projects[name] = p
	said, usual := x.view.Project(name), x.view.meta.Keeping
	if said == nil {
		said = &Project{}
	}
	p.keep, p.since = said.Keep.Time(), said.KeepSince
	if said.Keep == "" {
		p.keep = usual.Keep.Time()
		if usual.KeepSince.After(p.since) {
			p.since = usual.KeepSince
		}
	}
	if p.keep > 0 && said.Metric != "" {
		p.findBest(x.view, said)
	}
	return p
}

// findBest goes through the runs in the order in which they ended, since each was the best only until a better one came.
func (p *projectExpiry) findBest(v View, said *Project) {
	var ended []*Experiment
	for e := range v.Experiments() {
		if e.Project == said.Name && e.Origin == "" && e.HasFiles() {
			ended = append(ended, e)
		}
	}
	slices.SortStableFunc(ended, func(a, b *Experiment) int { return a.EndedAt.Compare(b.EndedAt) })
	best := math.NaN()
	for _, e := range ended {
		value := e.Results.Figure(string(said.Goal), said.Metric) // the goals are named as the extremes are
		if math.IsNaN(value) || p.best != 0 && (value == best || (value < best) != (said.Goal == Min)) {
			continue
		}
		if p.best != 0 {
			p.surpassed[p.best] = e.EndedAt
		}
		p.best, best = e.ID, value
	}
}
