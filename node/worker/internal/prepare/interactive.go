package prepare

import (
	"cmp"
	"time"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

// terminalOf gives what an interactive experiment works in; nil for others.
func terminalOf(s *fsm.Spec) *supervisor.Terminal {
	if !s.Interactive {
		return nil
	}
	return &supervisor.Terminal{IdleLimit: time.Duration(s.IdleLimit)}
}

// describeTerminal tells programs of a terminal that shows colours and every language, where the environment is that of a service.
func describeTerminal(env, asked map[string]string) {
	if asked["TERM"] == "" {
		env["TERM"] = "xterm-256color"
	}
	if cmp.Or(env["LC_ALL"], env["LC_CTYPE"], env["LANG"]) == "" {
		env["LANG"] = "C.UTF-8"
	}
}
