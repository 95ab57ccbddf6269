package spec

import (
	"cmp"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/yamldoc"
	"github.com/deveronica/cvlab/fsm/spec/units"
)

const (
	// usualShell is the default command of an interactive submission.
	usualShell = "bash"
	// usualIdleLimit is the default idle timeout of an interactive experiment.
	usualIdleLimit = fsm.Duration(30 * time.Minute)
	// minIdleLimit leaves the user time to react to a warning.
	minIdleLimit = time.Minute
)

func readIdleLimit(b *block, v *yamldoc.Value) error {
	if !v.IsScalar() {
		return message.Err("config.not_duration", "value", quoted(v))
	}
	d, err := units.ParseDuration(v.Text)
	if err == nil && d < minIdleLimit {
		return message.Err("config.idle_limit_too_short", "value", quoted(v))
	}
	b.spec.IdleLimit = fsm.Duration(d)
	return err
}

func askedIdleLimit(s *fsm.Spec) any { return units.FormatDuration(time.Duration(s.IdleLimit)) }

// completeInteractive reports options that conflict with a terminal. places holds the positions of
// the values in the cvlab: block.
func (m *maker) completeInteractive(places map[string]*yaml.Node) {
	s := &m.spec
	if !s.Interactive {
		if s.IdleLimit != 0 {
			m.add(at(places["idle_limit"], Problem{Key: blockKey + ".idle_limit", Message: message.New("config.idle_limit_of_batch"), Hint: message.New("config.hint_idle_limit_of_batch")}))
		}
		return
	}
	s.IdleLimit = cmp.Or(s.IdleLimit, usualIdleLimit)
	for _, x := range []struct {
		key  string
		said bool
	}{{"nodes", s.Device.Nodes > 1}, {"retries", s.Retries > 0}, {"resumable", s.Resumable != nil && *s.Resumable}} {
		if x.said {
			m.add(at(places[x.key], Problem{Key: blockKey + "." + x.key, Message: message.New("config.not_interactive", "key", x.key), Hint: message.New("config.hint_not_interactive", "key", x.key)}))
		}
	}
}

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
	s.Interactive = true
	s.Command = slices.Clone(r.Command)
	s.Shell = ""
	s.Script = ""
	s.Stdin = ""
	s.Launcher = ""
	s.Device.Nodes, s.Epochs = 0, 0
	// How the original was queued, restarted and reported does not suit a terminal.
	s.Priority = fsm.Normal
	s.TimeLimit = 0
	s.Preemptible = false
	s.Retries = 0
	s.Resume = ""
	s.OnStall = ""
	s.Notify = nil
	s.NotifyOn = nil
	s.Resumable = nil
	m.ask()
	m.complete(nil)
	return &Result{Spec: m.spec, Warnings: m.finish(), Count: 1}, m.err()
}
