package fsm_test

import (
	"cmp"
	"fmt"
	"slices"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

// witness watches a replica and remembers what must stay true. Each check names the invariant it is.
type witness struct {
	t           fataler
	starts      map[fsm.Token]map[string]string // boot ID of each applied Start, by node
	newest      fsm.Token
	parts       map[fsm.Token]map[string]fsm.Part // ended ones, by node
	attempts    map[fsm.Token]*fsm.Attempt        // ended ones
	ended       map[uint64]fsm.Experiment         // ended ones
	removed     map[string]bool                   // node IDs
	answers     map[string]map[string]firstAnswer // by user, then key
	time        int64
	leaderEpoch uint64
	epoch       uint64
	gone        map[uint64]bool                 // cancelled, and not taken back by a retry
	files       map[fsm.Token]map[uint64]string // digests of published checkpoints
}

type firstAnswer struct {
	kind   string
	body   string
	result fsm.Result
}

func newWitness(t fataler) *witness {
	return &witness{
		t: t, starts: map[fsm.Token]map[string]string{}, parts: map[fsm.Token]map[string]fsm.Part{}, attempts: map[fsm.Token]*fsm.Attempt{}, ended: map[uint64]fsm.Experiment{},
		epoch: 1, gone: map[uint64]bool{}, files: map[fsm.Token]map[uint64]string{}, removed: map[string]bool{}, answers: map[string]map[string]firstAnswer{},
	}
}

func (w *witness) failf(format string, args ...any) { w.t.Helper(); w.t.Fatalf(format, args...) }

// saw checks the state after an entry and its answer.
func (w *witness) saw(v fsm.View, e fsm.Entry, r fsm.Result) {
	w.key(e, r)
	if !r.Refused() {
		w.command(v, e, r)
	}
	w.proofs(v, e.Command)
	holders := map[string]fsm.Token{}
	for x := range v.Experiments() {
		w.experiment(v, x, holders)
	}
	w.holds(v, holders)
	w.nodes(v)
	w.walks(v)
	w.usage(v)
	if now := v.Time().UnixNano(); now < w.time {
		w.failf("I18: the state's time went back by %d ns", w.time-now)
	} else {
		w.time = now
	}
}

// key is I10: a key and its request always give the first answer; another request under it never changes anything.
func (w *witness) key(e fsm.Entry, r fsm.Result) {
	if e.Key == "" {
		return
	}
	ofUser := w.answers[e.By]
	if ofUser == nil {
		ofUser = map[string]firstAnswer{}
		w.answers[e.By] = ofUser
	}
	body := string(encode(w.t, fsm.Entry{Command: e.Command}))
	first, known := ofUser[e.Key]
	switch {
	case known && first.body == body:
		if diff := gocmp.Diff(first.result, r); diff != "" {
			w.failf("I10: a repeat under key %s is answered differently:\n%s", e.Key, diff)
		}
	case known && r.Code != fsm.Conflict:
		w.failf("I10: key %s was used for a %s and now gives %+v", e.Key, first.kind, r)
	case !known && !r.Refused():
		ofUser[e.Key] = firstAnswer{kind: e.Command.Kind(), body: body, result: r}
	}
}

func (w *witness) command(v fsm.View, e fsm.Entry, r fsm.Result) {
	if r.Index != v.Index() {
		return // a repeat under its key: it changed nothing, and I10 has looked at its answer
	}
	switch c := e.Command.(type) {
	case *fsm.Assign:
		w.assigned(v, c, v.Attempt(r.Token))
		if !w.newest.Less(r.Token) {
			w.failf("I3: token %s after %s", r.Token, w.newest)
		}
		w.newest = r.Token
	case *fsm.LeaderEpoch:
		w.leaderEpoch = v.LeaderEpoch()
	case *fsm.Expire:
		a := v.Attempt(c.Token)
		if before := w.attempts[c.Token]; before != nil {
			w.failf("an Expire was accepted for %s, which had ended", c.Token)
		}
		p := a.On(cmp.Or(c.Node, a.Node))
		if p == nil || len(a.Gang) > 0 && c.Node == "" || w.parts[c.Token][p.Node].Class != "" {
			w.failf("L12: %+v was accepted, not for an open part: %+v", c, a)
		}
		// I12: nothing of it can have had a lease before its Start.
		if p.Open() || a.Lease == 0 || p.Class != fsm.ClassNodeLost || c.LeaderEpoch != w.leaderEpoch || a.StartedAt.IsZero() {
			w.failf("%+v was accepted, leader epoch %d: %+v", c, w.leaderEpoch, a)
		}
	case *fsm.Withdraw:
		if a := v.Attempt(c.Token); a.Open() || !a.StartedAt.IsZero() {
			w.failf("L2: %+v was accepted for what may run: %+v", c, a)
		}
	case *fsm.Start:
		w.started(c.Token, c.Node, c.BootID)
	case *fsm.Adopt:
		a := v.Attempt(c.Token)
		if !a.Adopted && w.starts[c.Token] == nil || c.Token.RecoveryEpoch >= w.epoch || len(a.Gang) > 0 || v.Spec(v.Experiment(c.Experiment)).Device.Nodes > 1 {
			w.failf("%+v was accepted in epoch %d: %+v", c, w.epoch, a)
		}
		w.started(c.Token, c.Node, c.BootID)
	case *fsm.Import:
		// A repeat gives the experiment of the first, which may have been run again since.
		imported := v.ByOrigin(c.Origin)
		if imported == nil || r.Experiments[0] != imported.ID {
			w.failf("%+v gave %v", c, r.Experiments)
		}
		if a := v.Attempt(fsm.Token{RecoveryEpoch: w.epoch, Index: r.Index}); a != nil {
			w.started(a.Token, c.Node, "")
		}
	case *fsm.NewRecoveryEpoch:
		if w.epoch++; w.newest.RecoveryEpoch >= w.epoch {
			w.failf("I3: epoch %d begins after token %s", w.epoch, w.newest)
		}
	case *fsm.Publish:
		w.published(v, c)
	case *fsm.Move:
		w.moved(v, c, r)
	case *fsm.Measure:
		for _, m := range c.Runs {
			if a := v.Attempt(m.Token); a.State != fsm.AttemptStarted || a.Node != c.Node || v.Experiment(a.Experiment).Token != m.Token {
				w.failf("I9: %+v was accepted for %+v", c, a)
			}
		}
	case *fsm.Retry:
		for _, id := range r.Experiments {
			delete(w.ended, id)
			delete(w.gone, id)
		}
	case *fsm.DeleteFiles:
		w.deleted(v, r)
	case *fsm.SetReaders, *fsm.ExtendSearch:
		for id, e := range w.ended { // only the index of the last change may differ
			e.ModifyIndex = v.Experiment(id).ModifyIndex
			w.ended[id] = e
		}
	case *fsm.ScoreTrial: // a trial that ends between two reports is scored after its end
		if e, known := w.ended[v.Attempt(c.Token).Experiment]; known {
			e.Trial, e.ModifyIndex = v.Experiment(e.ID).Trial, v.Experiment(e.ID).ModifyIndex
			w.ended[e.ID] = e
		}
	case *fsm.ReportResume: // a verdict may arrive after the attempt's end
		a := v.Attempt(c.Token)
		if before := w.attempts[c.Token]; before != nil {
			before.Verdict, before.Evidence = a.Verdict, a.Evidence
		}
		w.resumeRecordChanged(v, a.Experiment)
	case *fsm.ForgetResume:
		w.resumeRecordChanged(v, c.Experiment)
	case *fsm.ReportSizes:
		w.measured(v, r.Experiments)
	case *fsm.Annotate:
		// People may rename what has ended.
		for _, id := range r.Experiments {
			if _, known := w.ended[id]; known {
				w.ended[id] = *v.Experiment(id)
			}
		}
	case *fsm.Update:
		// Else a gang would start with a part that has gone, and nobody would launch it.
		for a := range v.Open(c.Node.ID) {
			if p := a.On(c.Node.ID); c.Node.BootID != "" && p.BootID != "" && p.BootID != c.Node.BootID {
				w.failf("L7: %+v was accepted, and this is open: %+v", c, a)
			}
		}
	case *fsm.Remove:
		w.removed[c.Node] = true
	}
}

// started remembers that a Start was applied; a part never has two of different boots.
func (w *witness) started(token fsm.Token, node, boot string) {
	of := w.starts[token]
	if of == nil {
		of = map[string]string{}
		w.starts[token] = of
	}
	if before, known := of[node]; known && before != boot {
		w.failf("I6: %s on %s was started in boot %q and again in %q", token, node, before, boot)
	}
	of[node] = boot
}

// moved says that those moved stand together where they were to go.
func (w *witness) moved(v fsm.View, c *fsm.Move, r fsm.Result) {
	var line []uint64
	switch {
	case len(c.Queue) == 0: // places alone decide
		for e := range v.ByStatus(fsm.Pending) {
			if e.Priority == v.Experiment(c.Experiments[0]).Priority {
				line = append(line, e.ID)
			}
		}
	case v.Time().UnixNano() == w.time:
		line = v.Move(c.Experiments, c.To, c.Before).Queue
	default:
		return // the computed order changes with time, so it may not be the one that the proposer saw
	}
	at, n := slices.Index(line, r.Experiments[0]), len(r.Experiments)
	if at < 0 || !slices.Equal(line[at:min(at+n, len(line))], r.Experiments) {
		w.failf("%+v leaves %v, and moved %v", c, line, r.Experiments)
	}
	if c.To == fsm.Top && at > 0 || c.To == fsm.Bottom && at+n != len(line) || c.Before != 0 && line[at+n] != c.Before {
		w.failf("%+v leaves %v", c, line)
	}
}

// published is I9: only the current, started attempt publishes, its numbers grow, and what was published never changes.
func (w *witness) published(v fsm.View, c *fsm.Publish) {
	a := v.Attempt(c.Token)
	if a.State != fsm.AttemptStarted || a.Node != c.Node || v.Experiment(a.Experiment).Token != c.Token {
		w.failf("I9: %+v was accepted for %+v", c, a)
	}
	of := w.files[c.Token]
	if of == nil {
		of = map[uint64]string{}
		w.files[c.Token] = of
	}
	for seq, digest := range of {
		if seq > c.Seq && of[c.Seq] == "" || seq == c.Seq && digest != c.Digest {
			w.failf("I9: %+v was accepted after number %d with digest %s", c, seq, digest)
		}
	}
	of[c.Seq] = c.Digest
}

// checkpoints is the rest of I9: what the state holds is in order, bounded, and was published.
func (w *witness) checkpoints(v fsm.View, e *fsm.Experiment) {
	list := v.Checkpoints(e.ID)
	if len(list) > fsm.KeptCheckpoints {
		w.failf("I9: %d checkpoints of experiment %d are kept", len(list), e.ID)
	}
	for i, c := range list {
		if w.files[c.Token][c.Seq] != c.Digest || v.Attempt(c.Token) == nil {
			w.failf("I9: %+v was never published", c)
		}
		if i > 0 && !list[i].Token.Less(list[i-1].Token) && (c.Token != list[i-1].Token || c.Seq >= list[i-1].Seq) {
			w.failf("I9: checkpoint %+v comes after %+v", list[i-1], c)
		}
	}
}

func (w *witness) nodes(v fsm.View) {
	names := map[string]string{}
	for n := range v.Nodes() {
		if w.removed[n.ID] {
			w.failf("I16: node %s was removed and is back", n.ID)
		}
		if other, taken := names[n.Name]; taken {
			w.failf("nodes %s and %s are both named %s", other, n.ID, n.Name)
		}
		names[n.Name] = n.ID
	}
	for id := range w.removed {
		if n := v.Node(id); n == nil || !n.Removed {
			w.failf("I16: the tombstone of %s is gone: %+v", id, n)
		}
	}
}

// same says how two replicas differ, "" if not.
func same(a, b *fsm.State) string {
	if a.View().Digest() == b.View().Digest() && a.Index() == b.Index() {
		return ""
	}
	return fmt.Sprintf("index %d and %d\n%s", a.Index(), b.Index(), gocmp.Diff(show(a.View()), show(b.View())))
}
