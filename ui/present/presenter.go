package present

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// Presenter turns the replicated state into what people see; it holds one view, so that an answer is consistent in itself.
type Presenter struct {
	View     fsm.View
	until    time.Time             // see used
	names    map[string]string     // of nodes, by ID
	batches  map[uint64]*fsm.Batch // of 10,000 experiments, most share one; their swept values are as everybody may see them
	specs    map[uint64]*fsm.Spec  // by batch, without secrets
	texts    map[message.Message]string
	expiries *fsm.Expiries // made when it is asked for
}

// progressOf is how far an attempt has said to be, null when it said nothing.
func progressOf(r *fsm.Results) *api.Progress {
	if r.Epoch == 0 && r.Epochs == 0 && r.Fraction == 0 {
		return nil
	}
	return &api.Progress{Epoch: r.Epoch, Epochs: r.Epochs, Fraction: r.Fraction}
}

// New makes a Presenter of one view of the state.
func New(v fsm.View) *Presenter {
	return &Presenter{View: v, names: map[string]string{}, batches: map[uint64]*fsm.Batch{}, specs: map[uint64]*fsm.Spec{}, texts: map[message.Message]string{}}
}

// text gives the English of what the state says; many experiments say the same.
func (s *Presenter) text(m message.Message) string {
	if m.Code() == "" {
		return m.String()
	}
	text, known := s.texts[m]
	if !known {
		text = m.String()
		s.texts[m] = text
	}
	return text
}

// NodeName gives the name of a node by its ID; empty if there is none.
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

// batch gives a submission by its ID, an empty one if there is none. Lists need no more of its spec than the swept values.
func (s *Presenter) batch(id uint64) *fsm.Batch {
	b, known := s.batches[id]
	if !known {
		b = &fsm.Batch{ID: id, Count: 1}
		if stored := s.View.Batch(id); stored != nil {
			*b = *stored
			b.Spec.Axes, b.Spec.Search = spec.HiddenAxes(b.Spec.Axes), spec.HiddenSearch(b.Spec.Search)
		}
		s.batches[id] = b
	}
	return b
}

// Spec gives what an experiment was asked for, as everybody may see it: with placeholders for secrets. The real one, for what is not shown, is that
// of the View.
func (s *Presenter) Spec(e *fsm.Experiment) *fsm.Spec {
	shown, known := s.specs[e.Batch]
	if !known {
		shown = spec.Hidden(&s.batch(e.Batch).Spec, e.Batch)
		s.specs[e.Batch] = shown
	}
	return shown
}

// Name gives the name of an experiment; that of a sweep has its own values in it, so that people can tell the experiments of one apart:
// run_{{lr}} becomes run_0.1, and run_? for a trial that has no values yet.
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

// Experiment shows one experiment; its reason and progress are filled in by live.
func (s *Presenter) Experiment(e *fsm.Experiment) api.Experiment {
	b := s.batch(e.Batch)
	x := api.Experiment{
		ID: e.ID, Name: s.Name(e), Project: e.Project, User: e.User, Status: e.Status, Priority: e.Priority,
		Params: api.Params(b.Spec.Params(e.Ordinal)), Nodes: []string{}, GPUs: []string{}, Attempt: e.Attempts,
		ExitCode: e.ExitCode, Class: e.Class, Message: s.text(e.Message), Cancelling: e.Cancelling, Tags: api.NonNil(e.Tags),
		CreatedAt: e.CreatedAt, StartedAt: api.TimeOrNull(e.StartedAt), EndedAt: api.TimeOrNull(e.EndedAt), Index: e.ModifyIndex,
		Metrics: map[string]api.Value{}, Order: e.Order(), Notes: e.Notes, Hidden: e.Hidden, StoppedEarly: e.StoppedEarly(),
	}
	x.GPUSeconds, x.IdleGPUSeconds, x.WaitedSeconds = s.used(e)
	x.Codes.Set("message", e.Message)
	s.files(e, &x)
	if e.Status == fsm.Pending {
		x.Position = s.View.Position(e.ID)
	}
	if e.Status == fsm.Failed {
		x.ErrorLine = x.Message
		x.Codes.Set("error_line", e.Message)
	}
	if r := e.Results; r != nil {
		x.Progress = progressOf(r)
		for _, m := range r.Metrics {
			x.Metrics[m.Name] = api.Value{Last: api.Number(m.Last), Min: api.Number(m.Min), Max: api.Number(m.Max), Diverged: (*api.Number)(m.Diverged)}
		}
	}
	if b.Count > 1 {
		x.Sweep = &b.ID
	}
	if e.Status == fsm.Held || e.Status == fsm.Pending && e.Hidden {
		x.Reason = x.Message
		x.Codes.Set("reason", e.Message)
	}
	if a := s.ranIn(e); a != nil {
		x.Node, x.NodeID, x.Nodes, x.GPUs = s.NodeName(a.Node), a.Node, s.nodesOf(a), gpusOf(a)
	}
	if n := b.Spec.Epochs; n > 0 && e.Status == fsm.Completed {
		x.Progress = &api.Progress{Epoch: n, Epochs: n, Fraction: 1}
	}
	return x
}

// ranIn gives the attempt whose machines an experiment is shown with: the newest, unless it waits for another one.
func (s *Presenter) ranIn(e *fsm.Experiment) *fsm.Attempt {
	if e.Status == fsm.Pending || e.Status == fsm.Held {
		return nil
	}
	return s.View.Attempt(e.Token)
}

// NotPlanned is the reason of what is too new for the planner to have looked at it, or when the leader does not answer.
func NotPlanned() message.Message { return message.New("api.not_planned") }

// Detail shows one experiment with everything that is known of it.
func (s *Presenter) Detail(e *fsm.Experiment) api.Detail {
	asked := s.Spec(e)
	d := api.Detail{Experiment: s.Experiment(e), Tail: tailOf(e, asked), Config: asked.Config, Spec: Spec(asked), Attempts: []api.Attempt{}, Checkpoints: s.Checkpoints(e.ID)}
	if asked.Rerun > 0 {
		d.RerunOf = &asked.Rerun
	}
	happened(&d, e.CreatedAt, message.New("api.submitted_by", "user", e.User))
	for a := range s.View.Attempts(e.ID) {
		d.Attempts = append(d.Attempts, s.attempt(a))
		nodes := s.nodesOf(a)
		happened(&d, a.AssignedAt, message.New("api.moment_assigned", "attempt", a.Number, "nodes", nodes))
		started := message.New("api.moment_started", "attempt", a.Number, "nodes", nodes)
		if from := s.resumed(a.Resumed); from != nil {
			started = message.New("api.moment_resumed", "attempt", a.Number, "nodes", nodes, "checkpoint", from.Seq, "from_attempt", from.Attempt)
		}
		happened(&d, a.StartedAt, started)
		for _, p := range s.parts(a) {
			if p.EndedAt != nil && !a.StartedAt.IsZero() {
				happened(&d, *p.EndedAt, message.New("api.moment_rank_ended", "attempt", a.Number, "node", p.Node, "rank", p.Rank, "class", message.Word(p.Class)))
			}
		}
		happened(&d, a.EndedAt, message.New("api.moment_ended", "attempt", a.Number, "class", message.Word(a.Class)))
	}
	happened(&d, e.EndedAt, StatusMessage(e.Status))
	if e.FilesDeleted != nil {
		happened(&d, e.FilesDeleted.At, FilesDeleted(e))
	}
	return d
}

// happened adds a line to the timeline; what has no time has not happened.
func happened(d *api.Detail, at time.Time, what message.Message) {
	if at.IsZero() {
		return
	}
	x := api.Moment{At: at}
	x.What = x.Codes.Say("what", what)
	d.Timeline = append(d.Timeline, x)
}

// StatusMessage gives a status in the words of people.
func StatusMessage(s fsm.Status) message.Message {
	return message.New("api.status", "status", message.Word(s))
}

// tailOf returns the end of a failed run's output. Earlier releases stored it for interactive runs
// too, whose transcripts are private.
func tailOf(e *fsm.Experiment, s *fsm.Spec) string {
	if e.Results == nil || s.Interactive {
		return ""
	}
	return e.Results.Tail
}

// textOf is what a search for text looks through.
func (s *Presenter) textOf(e *fsm.Experiment) string {
	parts := []string{fmt.Sprint(e.ID), s.Name(e), e.Project, e.User, e.Notes, s.text(e.Message), strings.Join(e.Tags, "\n")}
	for _, p := range s.batch(e.Batch).Spec.Params(e.Ordinal) {
		parts = append(parts, p.Key+"="+plainValue(p.Value))
	}
	return strings.ToLower(strings.Join(parts, "\n"))
}

// plainValue gives text without its quotes, other JSON as it is.
func plainValue(v json.RawMessage) string {
	var text string
	if json.Unmarshal(v, &text) == nil {
		return text
	}
	return string(v)
}
