package spec

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Like returns the spec of an interactive experiment in the setting of one experiment of a batch
// (ordinal from 0): its config, code, environment, inputs and resources on one machine. It runs
// r.Command, or a shell. The options of r override the others. The error is an *Error.
func Like(old *fsm.Spec, ordinal int, r Request) (*Result, error) {
	again, err := Again(old, ordinal, Request{})
	if err != nil {
		return nil, err
	}
	if len(r.Command) == 0 {
		r.Command = []string{usualShell}
	}
	if err := checkWords(r.Command); err != nil {
		return nil, refuse(Problem{Key: "command", Message: message.Of(err)})
	}
	m := maker{request: &r, spec: again.Spec}
	s := &m.spec
	s.Interactive, s.Command, s.Shell, s.Script, s.Stdin, s.Launcher = true, slices.Clone(r.Command), "", "", "", ""
	s.Device.Nodes, s.Epochs = 0, 0
	// How the original was queued, restarted and reported does not suit a terminal.
	s.Priority, s.TimeLimit, s.Preemptible, s.Retries, s.Resume, s.OnStall = fsm.Normal, 0, false, 0, "", ""
	s.Notify, s.NotifyOn, s.Resumable = nil, nil, nil
	m.ask()
	m.complete(nil)
	return &Result{Spec: m.spec, Warnings: m.finish(), Count: 1}, m.err()
}
