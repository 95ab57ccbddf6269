package present

import (
	"cmp"
	"regexp"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// These match the line of a program's output that explains its failure.
var (
	// readsKeyboard matches debuggers and prompts at the end of their input. A bare EOFError is
	// more often a worker process that has died.
	readsKeyboard = pattern(`\bBdbQuit\b|^(?:\(Pdb\)|ipdb>)|EOFError: EOF when reading a line|^termios\.error`)
	// wantsTerminal matches programs that only query or control a terminal.
	wantsTerminal = pattern(`(?i)not a (?:tty|terminal)|inappropriate ioctl for device|/dev/tty\b|` +
		`terminal is required|could not find terminal|error opening terminal|cbreak\(\) returned ERR`)
	// lacksNetwork matches failures to reach a server, and the model hubs' reports of them.
	lacksNetwork = pattern(`(?i)name resolution|name or service not known|network is unreachable|` +
		`\[Errno 110\]|urlopen error|LocalEntryNotFoundError|OfflineModeIsEnabled|couldn't connect to .*huggingface`)
)

// pattern compiles a regular expression on first use.
func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// Remedy says how to proceed if a program has failed on something that it would have had in the
// user's own terminal, or has completed without continuing its original. It returns the zero
// message otherwise.
func (s *Presenter) Remedy(e *fsm.Experiment) message.Message {
	if x := s.continues(e); x != nil && x.StartedOver && e.Status == fsm.Completed {
		return cmp.Or(s.Restart(e), &api.Restart{}).Codes["sentence"]
	}
	a := s.View.Attempt(e.Token)
	if e.Status != fsm.Failed || e.Hidden || a == nil || a.Class != fsm.ClassUserError {
		return message.Message{}
	}
	submitted := s.View.Spec(e)
	line := a.Message.String()
	switch {
	case submitted.Interactive:
	case readsKeyboard().MatchString(line), submitted.TTY && wantsTerminal().MatchString(line):
		return message.New("advice.needs_input", "experiment", e.ID)
	case wantsTerminal().MatchString(line):
		return message.New("advice.needs_terminal", "experiment", e.ID)
	case lacksNetwork().MatchString(line):
		return message.New("advice.download_failed", "node", s.place(a))
	}
	return message.Message{}
}
