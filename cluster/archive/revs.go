package archive

import (
	"iter"
	"unique"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// rev says how new a copy is.
type rev struct {
	Run   runs.Ref `json:"run,omitzero"`
	Rev   int64    `json:"rev"` // 0: there is none
	Ended bool     `json:"ended"`
}

// revTable has the rev of every run that is kept here. It grows with the years, so it holds no text of its own.
type revTable map[revKey]revValue

type revKey struct {
	token fsm.Token
	node  unique.Handle[string]
}

type revValue struct {
	experiment uint64
	rev        int64
	attempt    int
	ended      bool
}

func revKeyOf(run runs.Ref) revKey { return revKey{run.Token, unique.Make(run.Node)} }

func (v revValue) of(k revKey) rev {
	return rev{runs.Ref{Token: k.token, Experiment: v.experiment, Attempt: v.attempt, Node: k.node.Value()}, v.rev, v.ended}
}

// get gives the zero rev where there is none.
func (t revTable) get(run runs.Ref) rev {
	k := revKeyOf(run)
	if v, kept := t[k]; kept {
		return v.of(k)
	}
	return rev{}
}

func (t revTable) set(r *record) {
	t[revKeyOf(r.Run)] = revValue{r.Run.Experiment, r.Rev, r.Run.Attempt, r.Ended}
}

func (t revTable) remove(run runs.Ref) { delete(t, revKeyOf(run)) }

func (t revTable) all() iter.Seq[rev] {
	return func(yield func(rev) bool) {
		for k, v := range t {
			if !yield(v.of(k)) {
				return
			}
		}
	}
}

// note remembers how new a copy is that was just written, so that nobody reads a record to find out.
func (a *Archive) note(r *record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.revs.set(r)
}

// noteGone remembers that there is no copy of a run any more.
func (a *Archive) noteGone(run runs.Ref) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.revs.remove(run)
}

func (a *Archive) revOf(run runs.Ref) rev {
	a.recalled()
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.revs.get(run)
}
