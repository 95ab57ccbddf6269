package present

import (
	"cmp"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Checkpoints returns an experiment's checkpoints that are recorded in the state, newest first.
func (s *Presenter) Checkpoints(experiment uint64) []api.Checkpoint {
	shown := []api.Checkpoint{}
	for _, k := range s.View.Checkpoints(experiment) {
		shown = append(shown, api.Checkpoint{
			Attempt: k.Attempt, Seq: k.Seq, Token: k.Token, Node: cmp.Or(s.NodeName(k.Node), k.Node), NodeID: k.Node, Path: k.Path,
			Files: k.Files, Size: k.Size, Digest: k.Digest, At: k.At,
		})
	}
	return shown
}

func (s *Presenter) resumed(r *fsm.Resumed) *api.CheckpointRef {
	if r == nil {
		return nil
	}
	ref := &api.CheckpointRef{Token: r.Token, Seq: r.Seq}
	if a := s.View.Attempt(r.Token); a != nil {
		ref.Attempt = a.Number
	}
	return ref
}

// Unheard describes an attempt that has an unreachable machine. It returns zero if all its machines
// are reachable.
func Unheard(a *fsm.Attempt, silent map[string]string) message.Message {
	for _, p := range a.Parts() {
		name := silent[p.Node]
		switch {
		case name == "":
		case a.Lease > 0:
			return message.New("api.machine_silent_lease", "node", name, "lease", api.DurationText(time.Duration(a.Lease)))
		default:
			return message.New("api.machine_silent", "node", name)
		}
	}
	return message.Message{}
}

// FrozenMessage explains for how long and why an attempt has been frozen. It gives no time of day,
// because the reader's time zone is unknown. The attempt resumes automatically.
func FrozenMessage(f api.Frozen, now time.Time) message.Message {
	since := now.Sub(f.Since).Truncate(time.Second)
	if since >= time.Minute {
		since = since.Truncate(time.Minute)
	}
	frozen := api.DurationText(max(since, 0))
	lease := api.DurationText(time.Duration(f.Lease * float64(time.Second)))
	if f.Presumed {
		return message.New("api.frozen_presumed", "duration", frozen, "lease", lease)
	}
	return message.New("api.frozen_since", "duration", frozen, "lease", lease)
}

// Standing describes a running attempt that is frozen, or whose state is unknown because its
// machine is unreachable.
func Standing(attempt, why message.Message, frozen bool) message.Message {
	if frozen {
		return message.New("api.attempt_frozen", "attempt", attempt, "reason", why)
	}
	return message.All([]message.Message{attempt, why})
}

// nodesOf returns the names of an attempt's machines, in rank order.
func (s *Presenter) nodesOf(a *fsm.Attempt) []string {
	var names []string
	for _, p := range a.Parts() {
		names = append(names, cmp.Or(s.NodeName(p.Node), p.Node))
	}
	return names
}

// gpusOf returns the GPUs of an attempt on all its machines.
func gpusOf(a *fsm.Attempt) []string {
	gpus := []string{}
	for _, p := range a.Parts() {
		gpus = append(gpus, p.GPUs...)
	}
	return gpus
}

// place returns the machines on which an attempt ran or, if it failed, the machine on which it
// failed.
func (s *Presenter) place(a *fsm.Attempt) []string {
	if a.Open() || a.Class == fsm.ClassCompleted || a.Class == fsm.ClassCancelled {
		return s.nodesOf(a)
	}
	node := a.Blamed().Node
	return []string{cmp.Or(s.NodeName(node), node)}
}

// parts returns each machine's part of a gang. It is empty for a single-machine attempt.
func (s *Presenter) parts(a *fsm.Attempt) []api.Part {
	parts := []api.Part{}
	for rank := range a.Gang {
		one := s.attempt(a.ByRank(rank))
		parts = append(parts, api.Part{
			Rank: rank, Node: one.Node, NodeID: one.NodeID, GPUs: one.GPUs, State: one.State, StartedAt: one.StartedAt, EndedAt: one.EndedAt,
			ExitCode: one.ExitCode, Class: one.Class, Sentence: one.Sentence, Resources: one.Resources, Codes: one.Codes,
		})
	}
	return parts
}

// gangMessage describes a multi-machine request: the number of machines and the devices on each.
func gangMessage(d fsm.Device) message.Message {
	each := message.New("api.device_gpus", "gpus", max(1, d.Count))
	if d.Kind == fsm.DeviceCPU {
		each = message.New("api.device_cpu_slot")
	}
	return message.New("api.device_gang", "nodes", d.Nodes, "device", each)
}

func (s *Presenter) attempt(a *fsm.Attempt) api.Attempt {
	x := api.Attempt{
		Number: a.Number, Token: a.Token, State: a.State, Node: s.NodeName(a.Node), NodeID: a.Node, GPUs: gpusOf(a),
		AssignedAt: a.AssignedAt, StartedAt: api.TimeOrNull(a.StartedAt), EndedAt: api.TimeOrNull(a.EndedAt), ExitCode: a.ExitCode, Class: a.Class,
		Resumed: s.resumed(a.Resumed), KitCode: a.KitCode, Parts: s.parts(a), Share: a.Share, Backfill: string(a.Backfill),
		Resources: resourcesOf(a), Stalled: a.StallReported > 0 || a.Class == fsm.ClassStalled, Verdict: verdict(a.Verdict),
		GivenUpAt: givenUpAt(a), Logs: a.Logs,
	}
	x.Sentence = x.Codes.Say("sentence", s.Outcome(a))
	x.Evidence = x.Codes.Say("evidence", a.Evidence)
	x.Anew = x.Codes.Say("anew", a.Anew)
	x.Restored = s.restored(a.Restored)
	x.Clean = x.Codes.Say("clean", a.Clean)
	x.Origin = x.Codes.Say("origin", s.Origin(a))
	x.Outside, x.OutsideGuessed = s.Outside(a)
	x.SavesOutside = len(a.Outside) > 0
	x.Takeover = takeover(a.Takeover)
	if a.Addition != nil {
		x.Added = x.Codes.Say("added", a.Addition.Note)
	}
	x.Displaced = x.Codes.Say("displaced", a.Displaced)
	return x
}

// Ends returns an experiment's end events after a log index, in log order. They are not recorded
// before state version 6.
func (s *Presenter) Ends(e *fsm.Experiment, after uint64) []api.EndedEvent {
	var ends []api.EndedEvent
	told := after
	for a := range s.View.Attempts(e.ID) {
		if a.EndIndex <= after {
			continue
		}
		told = a.EndIndex
		x := api.EndedEvent{
			Experiment: e.ID, Name: s.Name(e), Project: e.Project, User: e.User, Attempt: a.Number, Class: a.Class, ExitCode: a.ExitCode,
			StartedAt: api.TimeOrNull(a.StartedAt), EndedAt: a.EndedAt, Final: a.EndIndex == e.EndIndex, Status: e.Status, Index: a.EndIndex,
		}
		x.Sentence = x.Codes.Say("sentence", s.Outcome(a))
		ends = append(ends, x)
	}
	if e.EndIndex > told {
		x := api.EndedEvent{
			Experiment: e.ID, Name: s.Name(e), Project: e.Project, User: e.User, Class: e.Class, EndedAt: e.EndedAt, Final: true, Status: e.Status, Index: e.EndIndex,
		}
		x.Sentence = x.Codes.Say("sentence", e.Message)
		ends = append(ends, x)
	}
	return ends
}

// Outcome describes how an attempt ended, or that it has not ended.
func (s *Presenter) Outcome(a *fsm.Attempt) message.Message {
	nodes := s.place(a)
	switch a.State {
	case fsm.AttemptAssigned:
		return message.New("api.attempt_assigned", "nodes", nodes)
	case fsm.AttemptStarted:
		return message.New("api.attempt_running", "nodes", nodes)
	}
	m := ending(a, nodes)
	if !a.StartedAt.IsZero() && a.Class != fsm.ClassStartFailed {
		m = message.New("api.ended_after", "outcome", m, "duration", api.DurationText(a.EndedAt.Sub(a.StartedAt)))
	}
	if !a.Rejected.IsZero() {
		return Because(m, a.Rejected)
	}
	switch a.Class {
	case fsm.ClassPreempted:
		m = message.New("api.ended_to_resume", "outcome", m)
	case fsm.ClassPaused:
		if a.Pause != nil {
			return message.New("api.ended_for", "outcome", m, "experiment", a.Pause.For)
		}
		return m
	case fsm.ClassSupervisorLost:
		m = message.New("api.ended_unseen", "outcome", m)
	}
	if text := a.Message.String(); text != "" && text != string(a.Class) {
		m = Because(m, a.Message)
	}
	return m
}

// Because combines an outcome with its reason.
func Because(outcome, reason message.Message) message.Message {
	return message.New("api.ended_because", "outcome", outcome, "reason", reason)
}

// ending describes an attempt's end class in plain language.
func ending(a *fsm.Attempt, nodes []string) message.Message {
	code := map[fsm.Class]string{
		fsm.ClassUserError: "api.failed", fsm.ClassHostOOM: "api.host_out_of_memory", fsm.ClassGPUOOM: "api.gpu_out_of_memory",
		fsm.ClassGPUFault: "api.gpu_fault", fsm.ClassTimeLimit: "api.time_limit_reached", fsm.ClassCancelled: "api.cancelled",
		fsm.ClassPreempted: "api.preempted", fsm.ClassNodeLost: "api.node_lost", fsm.ClassSupervisorLost: "api.supervisor_lost",
		fsm.ClassStartFailed: "api.start_failed", fsm.ClassDiskFull: "api.filled_disk", fsm.ClassNeighbor: "api.harmed_by_neighbor",
		fsm.ClassStalled: "api.stopped_stalled", fsm.ClassPaused: "api.paused_on",
	}[a.Class]
	switch {
	case code == "":
		return message.New("api.ended", "class", message.Word(a.Class), "nodes", nodes)
	case a.Class == fsm.ClassUserError && a.ExitCode != nil:
		return message.New("api.failed_with_exit_code", "exit_code", *a.ExitCode, "nodes", nodes)
	case a.Class == fsm.ClassNodeLost && a.StartedAt.IsZero():
		code = "api.taken_back"
	}
	return message.New(code, "nodes", nodes)
}
