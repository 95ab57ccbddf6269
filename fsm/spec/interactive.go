package spec

import (
	"cmp"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// usualShell is the default command of an interactive submission.
	usualShell = "bash"
	// usualIdleLimit is the default idle timeout of an interactive experiment.
	usualIdleLimit = fsm.Duration(30 * time.Minute)
	// minIdleLimit leaves the user time to react to a warning.
	minIdleLimit = time.Minute
)

func readIdleLimit(b *block, v *value) error {
	if !v.isScalar() {
		return message.Err("config.not_duration", "value", quoted(v))
	}
	d, err := parseDuration(v.text)
	if err == nil && d < minIdleLimit {
		return message.Err("config.idle_limit_too_short", "value", quoted(v))
	}
	b.spec.IdleLimit = fsm.Duration(d)
	return err
}

func askedIdleLimit(s *fsm.Spec) any { return durationWords(time.Duration(s.IdleLimit)) }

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
