package present

import (
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

// putBack returns the condition of a run whose writes its submitter's directories lack, or the zero
// Condition. Its paths are only for readers of the code.
func (s *Presenter) putBack(e *fsm.Experiment) (none api.Condition) {
	p := e.PutBack
	isSettled := p == nil || (!p.Pending && p.Reason.IsZero())
	if isSettled || !e.HasFiles() || s.View.HidesCode(s.View.Batch(e.Batch)) {
		return none
	}
	terminal := s.View.Spec(e).Terminal
	node := s.NodeName(terminal.Node)
	switch n := s.View.Node(terminal.Node); {
	case !p.Pending:
	case n == nil || n.Removed:
		return none
	case p.Delayed || n.ReportedLost:
		return api.NewCondition(api.ConditionNotPutBack, api.SeverityInfo, message.New("terminal.put_back_later", "node", node), message.Message{})
	default:
		return api.NewCondition(api.ConditionPuttingBack, api.SeverityInfo, message.New("terminal.putting_back", "node", node), message.Message{})
	}
	var commands []string
	for _, w := range s.View.ToPutBack(e) {
		if w.Files > 0 && !terminal.Borrowed {
			dir := w.Destination(s.View.Spec(e))
			commands = append(commands, cmdline.QuoteWords([]string{"cvlab", "get", strconv.FormatUint(e.ID, 10), w.Kept + "/.", "-o", dir}))
		}
	}
	var remedy message.Message
	if len(commands) > 0 {
		remedy = message.New("terminal.hint_put_back", "node", node, "command", strings.Join(commands, "; "))
	}
	return api.NewCondition(api.ConditionNotPutBack, api.SeverityInfo, message.New("terminal.not_put_back", "node", node, "reason", p.Reason), remedy)
}
