// Package environment provides a run with its Python environments: it mounts their snapshots, and
// activates them.
package environment

import (
	"context"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// Hook prepares the Python environments of runs.
type Hook struct {
	*hook.Node
	layers *layer.Maker
	named  map[string]string // the environments that users may select
	moved  *layout.Store     // relocated snapshots
}

// New returns the hook. named maps the names of this machine's environments to their directories.
func New(n *hook.Node, layers *layer.Maker, named map[string]string) *Hook {
	return &Hook{Node: n, layers: layers, named: named, moved: &layout.Store{Dir: relocatedDir(n.Dirs)}}
}

// Name implements hook.Hook.
func (*Hook) Name() string { return "environment" }

// Prestart implements hook.Prestarter.
func (h *Hook) Prestart(ctx context.Context, o hook.Request) (hook.Result, error) {
	if o.InContainer() {
		return hook.Result{}, nil
	}
	copies, err := h.provideSnapshots(ctx, o)
	if err != nil {
		return hook.Result{}, err
	}
	res, err := h.surround(o, copies)
	if err == nil {
		res.Packages = listPackages(o, res.Apply(o.Job), copies.Apply(o.Job).Argv[0])
	}
	return res, err
}

// Exists reports whether dir is an environment, or a project with one.
func Exists(dir string) bool {
	_, err := openEnvironment(dir)
	return err == nil
}

// Selected reports whether a spec selects an environment.
func Selected(s *fsm.Spec) bool {
	return s.Environment != "" && s.Environment != fsm.EnvironmentNone
}
