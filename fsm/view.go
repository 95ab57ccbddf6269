package fsm

import (
	"iter"
	"math"
	"slices"
	"strings"
	"time"
)

// View is the state at one moment. It is cheap, immutable, and may be read by many goroutines. Records it hands out are
// shared: never change them.
type View struct {
	*tables
	index uint64
	// restriction is nil unless For has found something to hide.
	restriction *restriction
	// viewer is the user passed to For, from whom private datasets are hidden.
	viewer string
	// positions is nil only inside of apply, which does not go by the order of the queue.
	positions *positions
}

// Index is at most the log index of the newest entry the view contains; a reader that follows changes starts from it.
func (v View) Index() uint64 { return v.index }

// Cluster gives the cluster's ID, name and epoch; the ID is empty before it was founded.
func (v View) Cluster() (id, name string, epoch uint64) {
	m := v.meta
	return m.Cluster, m.Name, m.Epoch
}

// EpochExperiments is how many experiments there were when the newest epoch began, 0 in the first. Attempts of these may run
// of which the state knows nothing.
func (v View) EpochExperiments() uint64 { return v.meta.EpochExperiments }

// Time is the state machine's clock: the greatest time of any applied entry.
func (v View) Time() time.Time { return v.meta.Time.Time() }

// LeaderEpoch is the log index of the newest LeaderEpoch, 0 before the first.
func (v View) LeaderEpoch() uint64 { return v.meta.LeaderEpoch }

// Experiment gives one experiment, nil if there is none.
func (v View) Experiment(id uint64) *Experiment {
	return v.redactExperiment(v.experiments.get(id))
}

// Batch gives the submission an experiment belongs to, nil if there is none.
func (v View) Batch(id uint64) *Batch { return v.redactBatch(v.batches.get(id)) }

// Spec gives what an experiment asks for.
func (v View) Spec(e *Experiment) *Spec {
	b := v.Batch(e.Batch).For(e)
	if b == nil {
		return &Spec{}
	}
	return &b.Spec
}

// Experiments walks all experiments in the order of their numbers.
func (v View) Experiments() iter.Seq[*Experiment] {
	return v.redactExperiments(values(v.experiments.all()))
}

// Newest walks all experiments from the newest number down.
func (v View) Newest() iter.Seq[*Experiment] {
	return v.redactExperiments(values(v.experiments.down(math.MaxUint64)))
}

// ByStatus walks the experiments of one status, greater priority first, then by place, which is the order of submission where nobody
// has moved one. Those that have ended are not found by it. In which order they start says Queue.
func (v View) ByStatus(s Status) iter.Seq[*Experiment] {
	return func(yield func(*Experiment) bool) {
		for at, e := range v.queue.from(firstOf(s)) {
			if at.status != s || !yield(v.redactExperiment(e.experiment)) {
				return
			}
		}
	}
}

// Attempt gives one attempt, nil if there is none.
func (v View) Attempt(t Token) *Attempt {
	return v.redactAttempt(v.attempts.get(t))
}

// Attempts walks the attempts of one experiment, first to newest.
func (v View) Attempts(experiment uint64) iter.Seq[*Attempt] {
	return func(yield func(*Attempt) bool) {
		e := v.Experiment(experiment)
		if e == nil {
			return
		}
		var list []*Attempt
		for a := v.Attempt(e.Token); a != nil; a = v.Attempt(a.Previous) {
			list = append(list, a)
		}
		for _, a := range slices.Backward(list) {
			if !yield(a) {
				return
			}
		}
	}
}

// Open walks the attempts of which a node has an open part, or for "" all open attempts, each once.
func (v View) Open(node string) iter.Seq[*Attempt] {
	if node != "" {
		return func(yield func(*Attempt) bool) {
			for at, p := range v.open.from(openKey{node: node}) {
				if at.node != node || !yield(v.redactAttempt(p.Attempt)) {
					return
				}
			}
		}
	}
	return func(yield func(*Attempt) bool) {
		gangs := map[Token]bool{}
		for _, p := range v.open.all() {
			a := p.Attempt
			if gangs[a.Token] {
				continue
			}
			if len(a.Gang) > 0 {
				gangs[a.Token] = true
			}
			if !yield(v.redactAttempt(a)) {
				return
			}
		}
	}
}

// OpenParts walks the open parts of all attempts, in the order of their nodes' IDs.
func (v View) OpenParts() iter.Seq[OpenPart] { return v.OpenPartsOn("") }

// OpenPartsOn walks those of one node, or of all for "".
func (v View) OpenPartsOn(node string) iter.Seq[OpenPart] {
	return func(yield func(OpenPart) bool) {
		restricted := v.Restricted()
		v.open.from(openKey{node: node})(func(k openKey, p OpenPart) bool {
			if restricted {
				p.Attempt, p.Batch = v.redactAttempt(p.Attempt), v.redactBatch(p.Batch)
			}
			return (node == "" || k.node == node) && yield(p)
		})
	}
}

// Holder gives the open attempt that holds a GPU, nil if it is free; of several that share it, the oldest.
func (v View) Holder(gpu string) *Attempt {
	h := v.holds.get(gpu)
	if h == nil {
		return nil
	}
	return v.Attempt(h.Token)
}

// Node gives one node by ID, also a removed one; nil if it was never admitted.
func (v View) Node(id string) *Node { return v.nodes.get(id) }

// Nodes walks the nodes that are not removed, in the order of their IDs.
func (v View) Nodes() iter.Seq[*Node] {
	return func(yield func(*Node) bool) {
		for _, n := range v.nodes.all() {
			if !n.Removed && !yield(n) {
				return
			}
		}
	}
}

// FindNode gives the node with that name, ID, at least six first characters of its ID, or that had the name before; nil if there is none
// or more than one.
func (v View) FindNode(word string) *Node {
	var found []*Node
	for n := range v.Nodes() {
		if n.Name == word || n.ID == word {
			return n
		}
		if len(word) >= 6 && strings.HasPrefix(n.ID, word) {
			found = append(found, n)
		}
	}
	for n := range v.Nodes() {
		if len(found) == 0 && slices.Contains(n.Former, word) {
			return n
		}
	}
	if len(found) == 1 {
		return found[0]
	}
	return nil
}

// AccessByID gives a token by its ID, nil if there is none.
func (v View) AccessByID(id string) *Access {
	return v.access.get(id)
}

// AccessBySecret gives the token whose stored secret is this one, nil if there is none.
func (v View) AccessBySecret(secret []byte) *Access {
	return v.secrets.get(string(secret))
}

// SessionsFrom walks the browsers that were signed in with a token.
func (v View) SessionsFrom(token string) iter.Seq[*Access] {
	return func(yield func(*Access) bool) {
		for a := range v.AllAccess() {
			if a.Kind == AccessSession && a.From == token && !yield(a) {
				return
			}
		}
	}
}

// Answered says whether a change of this user with this idempotency key was made: a repeat only answers what it gave.
func (v View) Answered(user, idempotency string) bool {
	return idempotency != "" && v.keys.get(keyID(user, idempotency)) != nil
}

// Answer returns the result of the applied entry with this user, key and Entry.Request, if any.
func (v View) Answer(user, idempotency string, request []byte) (Result, bool) {
	old := v.keys.get(keyID(user, idempotency))
	if old == nil || !old.answers(request) {
		return Result{}, false
	}
	return old.Result, true
}

// AllAccess walks the tokens in the order of their IDs.
func (v View) AllAccess() iter.Seq[*Access] { return values(v.access.all()) }

// Counts gives the number of experiments in each status.
func (v View) Counts() map[Status]int {
	counts := map[Status]int{}
	for e := range v.whole().Experiments() {
		counts[e.Status]++
	}
	return counts
}
