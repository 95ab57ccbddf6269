package fsm

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm/message"
)

// Strike records an experiment that failed on a node so quickly that the node may be the cause, for
// example through a missing dataset or package, a full disk or a broken driver. The state only
// collects strikes; package sched decides when a machine is considered faulty.
type Strike struct {
	Experiment uint64    `json:"experiment"`
	Batch      uint64    `json:"batch"`
	Program    string    `json:"program"` // as in Spec.Program
	At         time.Time `json:"at"`
	// Against is the strike's remaining scope, which narrows as other work succeeds on the node.
	Against Against `json:"against,omitempty"`

	// Mismatch is set if the error has named the cause. One such strike is evidence enough, and no
	// success removes it. It applies to all runs of the snapshot Tree, or without one to its own
	// submission. Model is the GPU.Model that is blamed, or empty for the whole machine. Guessed is
	// set if the attempt had other models too.
	Mismatch Mismatch `json:"mismatch,omitempty" since:"18"`
	Tree     string   `json:"tree,omitempty" since:"18"`
	Model    string   `json:"model,omitempty" since:"18"`
	Guessed  bool     `json:"guessed,omitempty" since:"18"`
}

// replaces reports whether a new strike makes an older one redundant.
func (s Strike) replaces(old Strike) bool {
	if s.Mismatch == "" {
		return old.Mismatch == "" && s.Experiment == old.Experiment
	}
	hasSameEnvironment := s.Tree == old.Tree && (s.Tree != "" || s.Batch == old.Batch)
	return s.Mismatch == old.Mismatch && s.Model == old.Model && hasSameEnvironment
}

// StrikeError returns the last error of a strike's experiment on the node, or the zero message.
func (v View) StrikeError(node string, s Strike) (last message.Message) {
	for a := range v.Attempts(s.Experiment) {
		if p := a.On(node); p != nil && !p.Message.IsZero() {
			last = p.Message
		}
	}
	return last
}

// Against is the scope of a strike: any work on the node, work with the same program, or only its
// own submission.
type Against string

// Values of Against, widest first.
const (
	AgainstAll        Against = ""
	AgainstProgram    Against = "program"
	AgainstSubmission Against = "submission"
)

const (
	// SoonFailed is the time within which a failure counts as a strike. An attempt that runs longer
	// has found its packages and data.
	SoonFailed = time.Minute
	// maxStrikes is the number of strikes retained per node.
	maxStrikes = 32
	// maxProgram is the maximum length of a program name.
	maxProgram = 100
)

// endedSoon reports whether an attempt ended within SoonFailed of its start.
func (a *Attempt) endedSoon() bool {
	return a.StartedAt.IsZero() || a.EndedAt.Sub(a.StartedAt) < SoonFailed
}

// updateStrikes updates a machine's strikes when an attempt ends. Gangs are ignored, because the
// responsible machine is unknown.
func (t *tx) updateStrikes(e *Experiment, a *Attempt, spec *Spec) {
	old := t.view().Node(a.Node)
	if spec.Interactive { // a shell exits with the code of its last command
		return
	}
	if a.Mismatch { // its strike is recorded already
		return
	}
	// Its share was too small, which is not the machine's fault.
	if (a.Share > 0 && a.Class == ClassGPUOOM) || (spec.Memory > 0 && a.Class == ClassHostOOM) {
		return
	}
	if t.meta.version() < Version3 || len(a.Gang) > 0 || old == nil || old.Removed {
		return
	}
	n := *old
	switch program := spec.Program(); {
	case a.Class == ClassCompleted || (!a.endedSoon() && !a.Class.Infrastructure()):
		if len(old.Strikes) == 0 {
			return
		}
		n.Strikes = nil
		for _, s := range old.Strikes {
			switch {
			case s.Mismatch != "":
			case s.Batch == e.Batch:
				continue
			case s.Program == program:
				s.Against = AgainstSubmission
			case s.Against == AgainstAll:
				s.Against = AgainstProgram
			}
			n.Strikes = append(n.Strikes, s)
		}
	case a.failedSoon() || (a.Fault && a.endedSoon()):
		t.strike(e, a.Node)
		t.haltSweep(e, a)
		return
	default:
		return
	}
	t.put(&n)
}

// strike records a failure that the node may have caused.
func (t *tx) strike(e *Experiment, node string) { t.addStrike(e, node, Strike{}) }

// addStrike completes a strike of an experiment and records it.
func (t *tx) addStrike(e *Experiment, node string, s Strike) {
	old := t.view().Node(node)
	if old == nil || old.Removed {
		return
	}
	n := *old
	s.Experiment = e.ID
	s.Batch = e.Batch
	s.Program = t.view().Spec(e).Program()
	s.At = t.now
	n.Strikes = append(slices.DeleteFunc(slices.Clone(old.Strikes), s.replaces), s)
	n.Strikes = n.Strikes[max(0, len(n.Strikes)-maxStrikes):]
	t.put(&n)
}

// failedSoon reports whether an attempt failed within SoonFailed, in a way that either its program
// or its machine may have caused.
func (a *Attempt) failedSoon() bool {
	switch a.Class {
	case ClassUserError, ClassStartFailed, ClassGPUOOM, ClassHostOOM:
		return a.endedSoon()
	}
	return false
}

// mayBeFixed reports whether a machine's new description suggests that earlier failures may be
// fixed.
func mayBeFixed(old, now *Node) bool {
	return now.BootID != old.BootID || now.KitCode != old.KitCode || (now.Kit && !old.Kit)
}

// Program returns a name for the program that an experiment runs, which is the same for different
// settings: the command's words up to its file, or "cvlab-kit".
func (s *Spec) Program() string {
	words := s.Command
	switch {
	case s.NeedsKit() && s.Code != "":
		return "cvlab-kit, shipped"
	case s.NeedsKit():
		return "cvlab-kit"
	case s.Shell != "":
		words = strings.Fields(s.Shell[:min(len(s.Shell), 10*maxProgram)])
	}
	end := slices.IndexFunc(words, isFile) + 1
	if end == 0 {
		end = min(len(words), 3)
	}
	var name strings.Builder
	for i, word := range words[:end] {
		if i > 0 {
			name.WriteByte(' ')
		}
		if !utf8.ValidString(word) { // much faster than ToValidUTF8
			word = strings.ToValidUTF8(word, "\uFFFD")
		}
		// Limit the buffer: the state retains the name, and with it everything written here.
		name.WriteString(word[:min(len(word), maxProgram+1)])
		if name.Len() > maxProgram {
			break
		}
	}
	text := name.String()
	end = min(len(text), maxProgram)
	for end < len(text) && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

// isFile reports whether a word of a command looks like a program file, such as train.py or
// ./run.sh.
func isFile(word string) bool {
	if !strings.Contains(word, ".") { // much faster than searching from the end
		return false
	}
	dot := strings.LastIndexByte(word, '.')
	return !strings.HasPrefix(word, "-") && len(word)-dot > 1 && strings.Trim(word[dot+1:], "0123456789") != ""
}

// Excuse requeues experiments that failed on a faulty machine. Each is requeued at most once,
// without using up its retries.
type Excuse struct {
	Node        string   `json:"node"`
	Experiments []uint64 `json:"experiments"`
}

// Kind implements Command.
func (*Excuse) Kind() string { return "excuse" }

func (c *Excuse) apply(t *tx) Result {
	n := t.view().Node(c.Node)
	if n == nil || n.Removed {
		return refuse(NotFound, message.New("state.node_not_member"))
	}
	r := t.each(c.Experiments, func(e *Experiment) message.Message {
		struck := slices.ContainsFunc(n.Strikes, func(s Strike) bool { return s.Experiment == e.ID })
		if !struck || e.Excused || !n.Failed(t.view(), e) {
			return message.New("state.cannot_excuse", "experiment", e.ID, "node", n.Name)
		}
		e.Excused = true
		if e.Status != Failed { // the failure used up a retry
			e.Failures--
			t.putExperiment(e)
			return message.Message{}
		}
		e.Status = Pending
		e.Message = message.Message{}
		e.Class = ""
		e.ExitCode = nil
		e.AvoidNode = n.ID
		e.NotBefore = t.now
		e.StartedAt = time.Time{}
		e.EndedAt = time.Time{}
		t.putExperiment(e)
		return message.Message{}
	})
	t.requeueDependents(r.Experiments) // their dependents were cancelled
	return r
}

// Failed reports whether an experiment's failure on the node can be excused: the experiment has
// failed there, or has used up a retry on it.
func (n *Node) Failed(v View, e *Experiment) bool {
	last := v.Attempt(e.Token)
	switch {
	case last == nil || e.Cancelling:
		return false
	case e.Status == Failed:
		return last.Node == n.ID && last.failedSoon()
	}
	return !e.Status.Ended() && e.Failures > 0
}
