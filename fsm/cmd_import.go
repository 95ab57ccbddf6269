package fsm

import (
	"cmp"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Import makes an ended experiment of a run that was made without this cluster, so that it is listed, compared and kept like
// others. Its files are on one node, as those of attempts.
type Import struct {
	Node string `json:"node"`
	// Origin names the run by what it is, not by where it lies: a second import of the same run changes nothing.
	Origin    string          `json:"origin"`
	Spec      Spec            `json:"spec"`
	StartedAt time.Time       `json:"started_at"`
	EndedAt   time.Time       `json:"ended_at"`
	Class     Class           `json:"class"` // completed, or why it did not; the infrastructure's classes are not for others' runs
	Message   message.Message `json:"message,omitzero"`
	// Results are its last ones; what does not keep to the limits is left out.
	Results *Results `json:"results,omitempty"`
	// User defaults to the caller. It and the following fields are known for an exported run.
	User     string   `json:"user,omitempty" since:"18"`
	Tags     []string `json:"tags,omitempty" since:"18"`
	Notes    string   `json:"notes,omitempty" since:"18"`
	ExitCode *int     `json:"exit_code,omitempty" since:"18"`
	Received string   `json:"received,omitempty" since:"18"`
	// Finishes names an experiment that gets the run as its last attempt; see View.AwaitsImport.
	Finishes uint64 `json:"finishes,omitempty" since:"19"`
}

// maxOrigin is the length of an origin in bytes.
const maxOrigin = 100

// Kind implements Command.
func (*Import) Kind() string { return "import" }

func (c *Import) apply(t *tx) Result {
	n := t.view().Node(c.Node)
	switch {
	case n == nil || n.Removed:
		return refuse(NotFound, message.New("state.import_node_not_member"))
	case c.Origin == "" || len(c.Origin) > maxOrigin:
		return refuse(Invalid, message.New("state.origin_length", "most", maxOrigin))
	case !t.knows(c.Class) || c.Class.Infrastructure():
		return refuse(Invalid, message.New("state.import_class_invalid", "class", c.Class))
	case len(c.Spec.Axes) > 0 || c.Spec.Search != nil:
		return refuse(Invalid, message.New("state.import_is_sweep"))
	case c.StartedAt.IsZero() || c.EndedAt.Before(c.StartedAt):
		return refuse(Invalid, message.New("state.import_times_invalid"))
	}
	if e := t.view().ByOrigin(c.Origin); e != nil {
		r := ok() // repeated
		r.Experiments = []uint64{e.ID}
		return r
	}
	var e *Experiment
	switch {
	case c.Finishes == 0:
		b := &Batch{ID: t.meta.Experiments + 1, Count: 1, User: cmp.Or(c.User, t.by), Spec: c.Spec}
		t.texts.ofBatch(b)
		t.put(b)
		t.meta.Experiments++
		e = newExperiment(b, 0, t.now)
		e.Origin = c.Origin
		e.CreatedAt = c.StartedAt.UTC()
	case t.view().AwaitsImport(c.Finishes):
		if open := t.view().Attempt(t.view().Experiment(c.Finishes).Token); open != nil && open.Open() {
			t.endAttempt(open.clone(), ClassCancelled, message.Message{})
		}
		e = t.experiment(c.Finishes)
		e.ImportedAttempt = e.Attempts + 1
		t.end(e, Failed)
	default:
		return refuse(Conflict, message.New("import.changed", "experiment", c.Finishes))
	}
	e.Attempts++
	a := &Attempt{
		Token: Token{RecoveryEpoch: t.meta.Epoch, Index: t.index}, Experiment: e.ID, Number: e.Attempts, Node: c.Node, State: AttemptEnded,
		AssignedAt: c.StartedAt.UTC(), StartedAt: c.StartedAt.UTC(), EndedAt: c.EndedAt.UTC(), Class: c.Class, Message: c.Message,
		ExitCode: c.ExitCode, Previous: e.Token, EndIndex: e.EndIndex,
	}
	t.putAttempt(a)
	e.Token, e.Class, e.Message = a.Token, a.Class, c.Message
	e.StartedAt, e.EndedAt = a.StartedAt, a.EndedAt
	e.Status = Failed
	e.Tags, e.Notes, e.ExitCode = c.Tags[:min(len(c.Tags), MaxTags)], c.Notes, c.ExitCode
	if len(c.Received) <= MaxReceived {
		e.Received = c.Received
	}
	if c.Results != nil && c.Results.malformed().IsZero() {
		t.texts.ofResults(c.Results)
		e.Results = c.Results
		if t.meta.version() >= Version20 {
			e.Results = t.withOneName(e, e.Results)
		}
	}
	switch c.Class {
	case ClassCompleted:
		e.Status = Completed
	case ClassCancelled:
		e.Status = Cancelled
	}
	t.putExperiment(e)
	r := ok()
	r.Experiments = []uint64{e.ID}
	return r
}

// ByOrigin gives the experiment that was made of a run from elsewhere, nil if there is none.
func (v View) ByOrigin(origin string) *Experiment {
	return v.Experiment(v.origins.get(origin))
}

// AwaitsImport reports whether an import may finish an experiment: it has not ended, and is not
// running again since the cluster was restored.
func (v View) AwaitsImport(id uint64) bool {
	e := v.Experiment(id)
	if e == nil || e.Status.Ended() || v.Version() < Version19 {
		return false
	}
	a := v.Attempt(e.Token)
	return a == nil || a.State != AttemptStarted || a.Token.RecoveryEpoch < v.meta.Epoch
}
