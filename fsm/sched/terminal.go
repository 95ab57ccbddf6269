package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// rescanAfter is how long a failed scan keeps runs on the submitting machine.
const rescanAfter = time.Minute

// terminal is how a need can get its unregistered directories.
type terminal struct {
	batch uint64
	// inPlace is the ID of the machine that needs no copies, or "".
	inPlace string
	// copies are the trees for the others. Without any, lacking and why say what they lack.
	copies  []fsm.Input
	lacking shortage
	why     message.Message
	// requested is set once a scan has been asked for.
	requested bool
}

// terminalOf returns nil for a spec without directories, or with copies of them all.
func (s *survey) terminalOf(batch uint64, spec *fsm.Spec) *terminal {
	var scan fsm.Scan
	if b := s.view.Batch(batch); b != nil { // a preview has none
		scan = b.Scan
	}
	copies, needsScan := spec.Uncopied(scan.Inputs)
	if !needsScan {
		return nil
	}
	node := spec.Terminal.Node
	isEdited := func(in fsm.Input) bool { return !s.view.Tree(in.Tree).CompleteOn(node) }
	isCurrent := scan.Changed <= scan.Seen && !slices.ContainsFunc(scan.Inputs, isEdited)
	t := &terminal{batch: batch, inPlace: s.view.InPlaceOn(spec), requested: scan.Wanted, lacking: unable}
	switch online := s.isOnline(node); {
	case len(scan.Inputs) > 0 && (isCurrent || !online):
		t.copies = copies
		t.lacking = noShortage
	case !online:
		t.why = message.New("terminal.offline", "node", s.nodeName(node))
	case !scan.Problem.IsZero() && s.now.Before(scan.At.Add(rescanAfter)):
		t.why = message.New("terminal.unreadable", "node", s.nodeName(node), "reason", scan.Problem)
	default:
		t.lacking = unscanned
		t.why = message.New("terminal.scanning", "node", s.nodeName(node))
	}
	return t
}

func (s *survey) isOnline(node string) bool { return s.byID[node] != nil && s.byID[node].online }

func (s *survey) nodeName(id string) string {
	if n := s.view.Node(id); n != nil {
		return n.Name
	}
	return id
}

// requestScan asks for the scan of a waiting need's directories, if another machine lacks only that.
func (p *pass) requestScan(n *need) {
	if n.inputs == nil {
		return
	}
	t := n.inputs.terminal
	if t == nil || t.lacking != unscanned || t.requested {
		return
	}
	t.requested = true
	if slices.ContainsFunc(p.judgeAll(n), func(v match) bool { return v.lacking == unscanned }) {
		p.plan.Scans = append(p.plan.Scans, fsm.WantScan{Batch: t.batch})
	}
}

// awaitedInputs returns what a batch waits for after its parents have ended, and the event that
// ends the wait, or zero messages.
func (s *survey) awaitedInputs(b *fsm.Batch) (reason, end message.Message) {
	spec := &b.Spec
	if spec.DefersFiles() {
		return message.New("files.choosing", "experiments", numbered(s.view.DeferredSources(spec))), message.New("files.choice_made")
	}
	for _, d := range s.view.Unchecked(spec) {
		// She may just have edited the original on the machine from which she has submitted.
		isSubmitting := spec.Terminal != nil && spec.Terminal.Node == d.Node && s.byID[d.Node] != nil
		if node := s.nodeName(d.Node); isSubmitting || s.isOnline(d.Node) {
			return message.New("terminal.checking", "node", node, "dataset", d.DatasetName), message.New("terminal.data_ready", "node", node)
		}
	}
	if id := s.view.AwaitedPutBack(b); id != 0 {
		node := s.nodeName(spec.Terminal.Node)
		return message.New("terminal.awaits_put_back", "experiment", id, "node", node), message.New("terminal.data_ready", "node", node)
	}
	return reason, end
}
