package fsm

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm/message"
)

// Strike is an experiment that failed on a node so soon that the node may be the cause: no data set, a full disk, a broken driver, a
// package that is missing. The state only collects them; package sched decides when a machine is taken for broken.
type Strike struct {
	Experiment uint64    `json:"experiment"`
	Batch      uint64    `json:"batch"`
	Program    string    `json:"program"` // as Spec.Program
	At         time.Time `json:"at"`
	// Against is how much it still counts against, since other things have worked on the node after it.
	Against Against `json:"against,omitempty"`
}

// Against is what a strike may be held against: work of any kind on the node, that of its program, or that of its own submission.
type Against string

// The widths of what a strike counts against.
const (
	AgainstAll        Against = ""
	AgainstProgram    Against = "program"
	AgainstSubmission Against = "submission"
)

const (
	// versionOfStrikes is from when on failures are counted per machine.
	versionOfStrikes = 3
	// SoonFailed is the time within which an attempt must fail for a strike. What goes on for longer has found its packages and data.
	SoonFailed = time.Minute
	// maxStrikes is how many are kept of one node.
	maxStrikes = 32
	// maxProgram is the greatest length of the name of a program.
	maxProgram = 100
)

// soon says whether an attempt has ended within SoonFailed of its start.
func (a *Attempt) soon() bool { return a.StartedAt.IsZero() || a.EndedAt.Sub(a.StartedAt) < SoonFailed }

// judgeNode notes what the end of an attempt says about its machine. Of a gang nobody knows which machine was the cause.
func (t *tx) judgeNode(e *Experiment, a *Attempt, spec *Spec) {
	old := t.view().Node(a.Node)
	if spec.Interactive { // a shell ends with the code of whatever was typed last
		return
	}
	if a.Share > 0 && a.Class == ClassGPUOOM { // its share was too small, which is not the machine's fault
		return
	}
	if t.meta.version() < versionOfStrikes || len(a.Gang) > 0 || old == nil || old.Removed {
		return
	}
	n := *old
	switch program := spec.Program(); {
	case a.Class == ClassCompleted || !a.soon() && !a.Class.Infrastructure():
		if len(old.Strikes) == 0 {
			return
		}
		n.Strikes = nil
		for _, s := range old.Strikes {
			switch {
			case s.Batch == e.Batch:
				continue
			case s.Program == program:
				s.Against = AgainstSubmission
			case s.Against == AgainstAll:
				s.Against = AgainstProgram
			}
			n.Strikes = append(n.Strikes, s)
		}
	case a.failedSoon():
		t.strike(e, a.Node)
		return
	default:
		return
	}
	t.put(&n)
}

// strike notes an experiment that a node may have failed.
func (t *tx) strike(e *Experiment, node string) {
	old := t.view().Node(node)
	if old == nil || old.Removed {
		return
	}
	n := *old
	n.Strikes = slices.DeleteFunc(slices.Clone(old.Strikes), func(s Strike) bool { return s.Experiment == e.ID })
	n.Strikes = append(n.Strikes, Strike{Experiment: e.ID, Batch: e.Batch, Program: t.view().Spec(e).Program(), At: t.now})
	n.Strikes = n.Strikes[max(0, len(n.Strikes)-maxStrikes):]
	t.put(&n)
}

// failedSoon says whether an attempt failed, by what may be its program's or its machine's fault, within SoonFailed.
func (a *Attempt) failedSoon() bool {
	switch a.Class {
	case ClassUserError, ClassStartFailed, ClassGPUOOM, ClassHostOOM:
		return a.soon()
	}
	return false
}

// mended says whether a machine describes itself so that what failed on it before may work now.
func mended(old, now *Node) bool {
	return now.BootID != old.BootID || now.KitCode != old.KitCode || now.Kit && !old.Kit
}

// Program names what an experiment runs, so that different settings of one program have one name: the words up to its file,
// or "cvlab-kit".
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
		if !utf8.ValidString(word) { // much faster than the repair
			word = strings.ToValidUTF8(word, "\uFFFD")
		}
		// The state keeps the name, and would keep all that is written here with it.
		if name.WriteString(word[:min(len(word), maxProgram+1)]); name.Len() > maxProgram {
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

// isFile says whether a word of a command looks like a file with a program, such as train.py or ./run.sh.
func isFile(word string) bool {
	if !strings.Contains(word, ".") { // much faster than the search from the end
		return false
	}
	dot := strings.LastIndexByte(word, '.')
	return !strings.HasPrefix(word, "-") && len(word)-dot > 1 && strings.Trim(word[dot+1:], "0123456789") != ""
}

// Excuse puts what a broken machine has failed back in the queue: each experiment once, and without spending its retries.
type Excuse struct {
	Node        string   `json:"node"`
	Experiments []uint64 `json:"experiments"`
}

// Kind implements Command.
func (*Excuse) Kind() string { return "excuse" }

func (*Excuse) since() int { return versionOfStrikes }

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
		if e.Status != Failed { // a retry was spent on it
			e.Failures--
			t.putExperiment(e)
			return message.Message{}
		}
		e.Status, e.Message, e.Class, e.ExitCode = Pending, message.Message{}, "", nil
		e.AvoidNode, e.NotBefore, e.StartedAt, e.EndedAt = n.ID, t.now, time.Time{}, time.Time{}
		t.putExperiment(e)
		return message.Message{}
	})
	t.bringBack(r.Experiments) // what was to start after them was cancelled
	return r
}

// Failed says whether what the node has failed of an experiment can be put right: the experiment has failed there, or has spent a
// retry on it.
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
