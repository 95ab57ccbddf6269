package present

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// Presenter converts the replicated state for display to users. It holds a single view, so each
// response is internally consistent.
type Presenter struct {
	View fsm.View
	// Cache may be replaced by one that outlives the Presenter.
	Cache *Cache
	// Commit, if set, returns the git commit of an experiment's code, which is not in the state.
	Commit func(*fsm.Experiment) string

	until      time.Time             // see used
	names      map[string]string     // node names, by ID
	batches    map[uint64]*fsm.Batch // cache; swept values have secrets hidden
	specs      map[uint64]*fsm.Spec  // by batch, without secrets
	texts      map[message.Message]string
	expiries   *fsm.Expiries           // built on first use
	namings    map[string]*naming      // by metric names
	objectives map[uint64]*api.Ranking // by batch
}

// progressOf returns the progress that an attempt reported, or nil if it reported none.
func progressOf(r *fsm.Results, status fsm.Status) *api.Progress {
	if r.Epoch == 0 && r.Epochs == 0 && r.Fraction == 0 {
		return nil
	}
	p := &api.Progress{Epoch: r.Epoch, Epochs: r.Epochs, Fraction: r.Fraction}
	if status == fsm.Completed {
		p.Fraction = 1 // programs announce the start of their last epoch, but seldom its end
	}
	return p
}

// New returns a Presenter for one view of the state.
func New(v fsm.View) *Presenter {
	return &Presenter{
		View: v, names: map[string]string{}, batches: map[uint64]*fsm.Batch{}, specs: map[uint64]*fsm.Spec{}, texts: map[message.Message]string{},
		namings: map[string]*naming{}, objectives: map[uint64]*api.Ranking{}, Cache: &Cache{},
	}
}

// text returns the English text of a message. It is cached because many experiments share the same
// message.
func (s *Presenter) text(m message.Message) string {
	if m.IsPlain() {
		return m.String()
	}
	text, known := s.texts[m]
	if !known {
		text = m.String()
		s.texts[m] = text
	}
	return text
}

// NodeName returns the name of the node with the given ID, or "" if there is none.
func (s *Presenter) NodeName(id string) string {
	name, known := s.names[id]
	if !known {
		if n := s.View.Node(id); n != nil {
			name = n.Name
		}
		s.names[id] = name
	}
	return name
}

// batch returns a submission by ID, or an empty one if there is none. Lists need only the swept
// values of its spec.
func (s *Presenter) batch(id uint64) *fsm.Batch {
	b, known := s.batches[id]
	if !known {
		b = &fsm.Batch{ID: id, Count: 1}
		if stored := s.View.Batch(id); stored != nil {
			*b = *stored
			b.Spec.Axes = spec.HiddenAxes(b.Spec.Axes)
			b.Spec.Search = spec.HiddenSearch(b.Spec.Search)
		}
		s.batches[id] = b
	}
	return b
}

// Spec returns an experiment's spec as the view's user may see it, with placeholders for secrets.
// For uses other than display, get the real spec from the View.
func (s *Presenter) Spec(e *fsm.Experiment) *fsm.Spec {
	shown, known := s.specs[e.Batch]
	if !known {
		shown = spec.Hidden(&s.batch(e.Batch).Spec, e.Batch)
		if s.View.HidesCode(s.batch(e.Batch)) {
			shown = spec.WithoutScript(shown)
			shown.Terminal = nil
		}
		s.specs[e.Batch] = shown
	}
	if !e.Edited() {
		return shown
	}
	own := *shown
	e.Apply(&own)
	own.Resumable = nil
	if e.ResumableOption(shown) != fsm.ResumableAuto {
		own.Resumable = new(e.ResumableOption(shown) == fsm.ResumableYes)
	}
	return &own
}

// Name returns the name of an experiment. In a sweep, it substitutes the experiment's values so
// that users can distinguish the experiments: run_{{lr}} becomes run_0.1, or run_? for a trial that
// has no values yet.
func (s *Presenter) Name(e *fsm.Experiment) string {
	name := e.Name
	if !strings.Contains(name, "{{") {
		return name
	}
	sp := &s.batch(e.Batch).Spec
	if !sp.Chosen(e.Ordinal) {
		for _, r := range sp.Search.Ranges {
			name = strings.ReplaceAll(name, "{{"+r.Key+"}}", "?")
		}
	}
	for _, p := range sp.Params(e.Ordinal) {
		name = strings.ReplaceAll(name, "{{"+p.Key+"}}", plainValue(p.Value))
	}
	return name
}

// Experiment converts one experiment to its API form. The caller fills in its live wait reason and
// progress.
func (s *Presenter) Experiment(e *fsm.Experiment) api.Experiment {
	b := s.batch(e.Batch)
	x := api.Experiment{
		ID: e.ID, Name: s.Name(e), Project: e.Project, User: e.User, Status: e.Status, Priority: e.Priority,
		Params: api.Params(s.swept(e)), Nodes: []string{}, GPUs: []string{}, Attempt: e.Attempts,
		ExitCode: e.ExitCode, Class: e.Class, Message: s.text(e.Message), Cancelling: e.Cancelling, Tags: api.NonNil(e.Tags),
		CreatedAt: e.CreatedAt, StartedAt: api.TimeOrNull(e.StartedAt), EndedAt: api.TimeOrNull(e.EndedAt), Index: e.ModifyIndex,
		Metrics: map[string]api.Value{}, Order: e.Order(), Notes: e.Notes, Hidden: e.Hidden, StoppedEarly: e.StoppedEarly(),
	}
	x.Label = s.Label(e)
	x.GPUSeconds, x.IdleGPUSeconds, x.WaitedSeconds = s.used(e)
	x.Codes.Set("message", e.Message)
	s.files(e, &x)
	if e.Status == fsm.Pending {
		x.Position = s.View.Position(e.ID)
	}
	s.SetConditions(&x, e, Live{})
	device := b.For(e).Spec.Device
	x.Pauses = e.Pauses
	x.GPUCount = device.Count * max(1, device.Nodes)
	x.Continues = s.continues(e)
	if e.Status == fsm.Failed {
		x.ErrorLine = x.Message
		x.Codes.Set("error_line", e.Message)
	}
	if r := e.Results; r != nil {
		x.Progress = progressOf(r, e.Status)
		s.results(e, &x)
	}
	if b.Count > 1 {
		x.Sweep = &b.ID
	}
	if e.Status == fsm.Held || (e.Status == fsm.Pending && e.Hidden) {
		x.Reason = x.Message
		x.Codes.Set("reason", e.Message)
	}
	if a := s.ranIn(e); a != nil {
		x.Node = s.NodeName(a.Node)
		x.NodeID = a.Node
		x.Nodes = s.nodesOf(a)
		x.GPUs = gpusOf(a)
	}
	if n := b.Spec.Epochs; n > 0 && e.Status == fsm.Completed {
		x.Progress = &api.Progress{Epoch: n, Epochs: n, Fraction: 1}
	}
	return x
}

// ranIn returns the attempt whose machines are shown for an experiment: the newest, or nil while
// the experiment waits for another attempt.
func (s *Presenter) ranIn(e *fsm.Experiment) *fsm.Attempt {
	if e.Status == fsm.Pending || e.Status == fsm.Held {
		return nil
	}
	return s.View.Attempt(e.Token)
}

// NotPlanned returns the wait reason for an experiment that the planner has not seen yet. It is
// also used when the leader does not respond.
func NotPlanned() message.Message { return message.New("api.not_planned") }

// Detail returns an experiment with all its details.
func (s *Presenter) Detail(e *fsm.Experiment) api.Detail {
	shownSpec := s.Spec(e)
	d := api.Detail{Experiment: s.Experiment(e), WorkDir: e.WorkDir, Like: shownSpec.Like, Tail: tailOf(e, shownSpec), Config: shownSpec.Config, Spec: Spec(shownSpec), Attempts: []api.Attempt{}, Checkpoints: s.Checkpoints(e.ID)}
	d.Resumable = s.resumable(e)
	d.NewerDatasets = s.newerDatasets(e)
	d.IfInterrupted = s.ifInterrupted(e)
	d.Trainings = s.trainings(e)
	s.parameters(e, &d)
	if e.Data != nil {
		d.DataHistory = d.Codes.SayAll("data_history", e.Data.History)
	}
	if shownSpec.Rerun > 0 {
		d.RerunOf = &shownSpec.Rerun
	}
	addMoment(&d, e.CreatedAt, message.New("api.submitted_by", "user", e.User))
	for a := range s.View.Attempts(e.ID) {
		d.Attempts = append(d.Attempts, s.attempt(a))
		nodes := s.nodesOf(a)
		addMoment(&d, a.AssignedAt, message.New("api.moment_assigned", "attempt", a.Number, "nodes", nodes))
		started := message.New("api.moment_started", "attempt", a.Number, "nodes", nodes)
		if from := s.resumed(a.Resumed); from != nil {
			started = message.New("api.moment_resumed", "attempt", a.Number, "nodes", nodes, "checkpoint", from.Seq, "from_attempt", from.Attempt)
		}
		if origin := s.Origin(a); !origin.IsZero() {
			started = message.All([]message.Message{started, origin})
		}
		addMoment(&d, a.StartedAt, started)
		for _, p := range s.parts(a) {
			if p.EndedAt != nil && !a.StartedAt.IsZero() {
				addMoment(&d, *p.EndedAt, message.New("api.moment_rank_ended", "attempt", a.Number, "node", p.Node, "rank", p.Rank, "class", message.Word(p.Class)))
			}
		}
		addMoment(&d, a.EndedAt, message.New("api.moment_ended", "attempt", a.Number, "class", message.Word(a.Class)))
	}
	addMoment(&d, e.EndedAt, StatusMessage(e.Status))
	if deleted := e.CheckpointsDeleted; deleted != nil {
		addMoment(&d, deleted.At, message.New("files.checkpoints_deleted", "user", deleted.By))
	}
	if e.FilesDeleted != nil {
		addMoment(&d, e.FilesDeleted.At, FilesDeleted(e))
	}
	return d
}

// addMoment adds an event to the timeline. It skips a zero time, which means that the event has not
// occurred.
func addMoment(d *api.Detail, at time.Time, what message.Message) {
	if at.IsZero() {
		return
	}
	x := api.Moment{At: at}
	x.What = x.Codes.Say("what", what)
	d.Timeline = append(d.Timeline, x)
}

// StatusMessage returns the user-facing message for a status.
func StatusMessage(s fsm.Status) message.Message {
	return message.New("api.status", "status", message.Word(s))
}

// tailOf returns the end of a failed run's output. Earlier releases stored it for interactive runs
// too, whose transcripts are private, and did not mask keys by their form.
func tailOf(e *fsm.Experiment, s *fsm.Spec) string {
	if e.Results == nil || s.Interactive {
		return ""
	}
	return credential.Mask{}.WithKeys().Text(e.Results.Tail)
}

// textOf returns the text that a free-text search scans.
func (s *Presenter) textOf(e *fsm.Experiment) string {
	parts := []string{fmt.Sprint(e.ID), s.Name(e), e.Project, e.User, e.Notes, s.text(e.Message), strings.Join(e.Tags, "\n")}
	parts = append(parts, s.submission(e).command)
	for _, p := range withTraining(e, s.swept(e)) {
		parts = append(parts, p.Key+"="+plainValue(p.Value))
	}
	return strings.ToLower(strings.Join(parts, "\n"))
}

// plainValue returns a JSON string without its quotes, and any other JSON value unchanged.
func plainValue(v json.RawMessage) string {
	var text string
	if json.Unmarshal(v, &text) == nil {
		return text
	}
	return string(v)
}
