package environment

import (
	"path/filepath"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// Locate returns the directory of the environment that a spec selects or, if it selects none, the
// file of its program. It returns "" if a run with these login variables would not find it.
func (h *Hook) Locate(s *fsm.Spec, login map[string]string) string {
	if Selected(s) {
		e, err := h.findEnvironment(s.Environment, login, snapshots{})
		if err != nil || !filepath.IsAbs(e.dir) {
			return ""
		}
		return filepath.Clean(e.dir)
	}
	path := login["PATH"]
	for _, name := range append([]string{DefaultEnvironment}, s.ActiveEnvironments...) {
		if e, err := h.findEnvironment(name, login, snapshots{}); err == nil && s.Environment != fsm.EnvironmentNone {
			path += ":" + filepath.Join(e.dir, "bin")
		}
	}
	return hook.FindProgram(s.Command[0], path, "/")
}
