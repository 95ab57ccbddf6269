package datasets

import (
	"context"
	_ "embed"
	"fmt"

	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

//go:embed find.sh
var findScript string

// FindHook gives a run with links to unregistered data a find that enters them. It must follow the
// hooks that set PATH.
type FindHook struct{}

// Name implements hook.Hook.
func (FindHook) Name() string { return "find" }

// Prestart implements hook.Prestarter.
func (FindHook) Prestart(_ context.Context, o hook.Request) (res hook.Result, _ error) {
	hasSubstitute := hook.EnvMap(o.Job.Env)[hook.DownloadsVariable] != ""
	hasLinks := hasSubstitute || len(o.Spec.Directories())+len(o.Spec.LocalData) > 0
	if !hasLinks || o.Spec.Code == "" {
		return res, nil
	}
	if err := res.AddCommand(o, "find", findScript); err != nil {
		return res, fmt.Errorf("write the run's find command: %w", err)
	}
	return res, nil
}
