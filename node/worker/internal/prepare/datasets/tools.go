package datasets

import (
	"context"
	_ "embed"
	"fmt"
	"os/exec"

	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

//go:embed tools.sh
var toolsScript string

// ToolsHook wraps a run's cp, find, rsync and tar, so that they enter the links to unregistered data.
// It must follow the hooks that set PATH.
type ToolsHook struct{}

// Name implements hook.Hook.
func (ToolsHook) Name() string { return "tools" }

// Prestart implements hook.Prestarter.
func (ToolsHook) Prestart(_ context.Context, o hook.Request) (res hook.Result, _ error) {
	hasSubstitute := hook.EnvMap(o.Job.Env)[hook.DownloadsVariable] != ""
	hasLinks := hasSubstitute || len(o.Spec.Directories())+len(o.Spec.LocalData) > 0
	if !hasLinks || o.Spec.Code == "" {
		return res, nil
	}
	names := []string{"cp", "find", "tar"}
	if _, err := exec.LookPath("rsync"); err == nil { // scripts test whether it is installed
		names = append(names, "rsync")
	}
	if err := res.AddCommand(o, toolsScript, names...); err != nil {
		return res, fmt.Errorf("write the run's commands for linked data: %w", err)
	}
	return res, nil
}
