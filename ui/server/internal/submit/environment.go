package submit

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"path"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sbatch"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/pick"
	"github.com/deveronica/cvlab/ui/server/internal/datasets"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Environments reaches the Python environments of the machines. Errors are as in datasets.Trees.
type Environments interface {
	datasets.Trees
	FindEnvironment(ctx context.Context, node string, q EnvironmentQuery) (FoundEnvironment, error)
}

// EnvironmentQuery asks whether a user's run would find its environment on a machine, or without
// one, its program. Environment and Active are as in fsm.Spec.
type EnvironmentQuery struct {
	User        string   `json:"user"`
	Admin       bool     `json:"admin,omitempty"`
	Environment string   `json:"environment,omitempty"`
	Active      []string `json:"active,omitempty"`
	Program     string   `json:"program,omitempty"`
}

// FoundEnvironment is the response to an EnvironmentQuery.
type FoundEnvironment struct {
	// Path is the environment's directory or the program's file, or "" if it is missing.
	Path string `json:"path"`
	// Editable lists the projects outside the environment that it has installed in editable mode.
	Editable []string `json:"editable,omitempty"`
}

// These add up to less than handler.Timeout.
const (
	// findTime is how long one request waits for a machine to find an environment.
	findTime = 4 * time.Second
	// snapshotWait is how long one request waits for a snapshot.
	snapshotWait = 4 * time.Second
)

// applyDefault gives a new submission that selects no environment the caller's default. A kit that
// is installed on the machines has its own.
func (s *Handlers) applyDefault(r *http.Request, made *fsm.Spec, snapshots []string) {
	if made.Image == "" && len(made.ActiveEnvironments)+len(snapshots) == 0 && !made.UsesMachineKit() {
		made.Environment = cmp.Or(made.Environment, s.View(r).Defaults(made.ProjectName(), handler.CallerOf(r).User).Environment)
	}
}

// resolveSource replaces an environment of the form MACHINE:ENVIRONMENT with its directory, and
// adds its snapshot to snapshots. It returns the new scan, if any, and adds its warnings to made.
// key is the submission's idempotency key; a preview has none, and makes do with the latest
// snapshot.
func (s *Handlers) resolveSource(r *http.Request, made *spec.Result, snapshots *[]string, key string) (*api.Scan, error) {
	v := s.View(r)
	caller := handler.CallerOf(r)
	source := made.Spec.Environment
	machine, name, ok := spec.EnvironmentSource(source)
	if !ok || !caller.Role.Allows(fsm.Member) {
		return nil, nil
	}
	if s.Environments == nil {
		return nil, api.NewError(http.StatusNotImplemented, message.New("cache.unsupported"))
	}
	n := v.FindNode(machine)
	if n == nil || n.Removed {
		return nil, api.NewError(http.StatusNotFound, message.New("api.machine_not_found", "node", message.Clip(machine, 100)), message.New("api.list_machines"))
	}
	name = path.Clean(name)
	if path.Dir(name) != "." && name[0] != '/' && name[0] != '~' {
		name = "~/" + name // as with scp
	}
	patience := findTime
	if !s.Environments.Online()[n.ID] {
		patience /= 4
	}
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	order := datasets.ScanOrder{User: caller.User, Admin: caller.Role.Allows(fsm.Admin), Key: key}
	found, err := s.Environments.FindEnvironment(ctx, n.ID, EnvironmentQuery{User: order.User, Admin: order.Admin, Environment: name})
	_, refused := errors.AsType[*api.Error](err)
	latest := s.latestSnapshot(v, caller.User, func(t *fsm.Tree) bool {
		return t.Taken.Node == n.ID && (t.Path == cmp.Or(found.Path, name) || v.EnvironmentSource(t) == n.Name+":"+name)
	})
	switch {
	case refused:
		return nil, err
	case err != nil && ctx.Err() != nil && s.Environments.Online()[n.ID]: // merely slow
		return nil, s.NotNow(r, err, message.New("scan.machine_silent", "node", n.Name))
	case err != nil && latest == nil:
		return nil, api.NewError(http.StatusConflict, message.New("source.offline", "node", n.Name, "source", source))
	case err != nil:
		found.Path = latest.Path
		made.Warnings = append(made.Warnings, spec.Problem{Message: message.New("source.stale", "node", n.Name, "source", source, "time", latest.Taken.At.UTC().Format("2006-01-02 15:04 UTC"))})
	case found.Path == "":
		return nil, pick.Unusable(message.New("source.not_found", "node", n.Name, "environment", name))
	case len(found.Editable) > 0:
		made.Warnings = append(made.Warnings, spec.Problem{Message: message.New("source.editable", "source", source, "paths", found.Editable), Hint: message.New("source.hint_editable")})
	}
	made.Spec.Environment, order.Path = found.Path, found.Path
	if err != nil || key == "" {
		if latest != nil {
			*snapshots = append(*snapshots, latest.ID)
		}
		return nil, nil
	}
	scan, err := s.takeSnapshot(r, n, order, source)
	if err != nil {
		return nil, err
	}
	*snapshots = append(*snapshots, scan.Trees[0].ID)
	return &scan, nil
}

// takeSnapshot starts the scan of an order, or finds the one that an earlier request has started,
// and returns it if it ends in time.
func (s *Handlers) takeSnapshot(r *http.Request, n *fsm.Node, order datasets.ScanOrder, source string) (api.Scan, error) {
	began := time.Now()
	scan, err := s.Environments.StartScan(r.Context(), n.ID, order)
	for err == nil && scan.State == api.ScanRunning && time.Since(began) < snapshotWait && r.Context().Err() == nil {
		scan, err = s.Environments.Scan(r.Context(), n.ID, datasets.ScanQuery{ID: scan.ID, User: order.User})
	}
	switch {
	case err != nil:
		return scan, s.NotNow(r, err, message.New("scan.machine_silent", "node", n.Name))
	case scan.State == api.ScanRunning:
		e := api.NewError(http.StatusServiceUnavailable, message.New("source.pending", "source", source, "files", scan.Files), message.New("source.hint_repeat", "key", order.Key))
		e.Type = api.TypeSnapshotPending
		e.Key = order.Key
		e.Scan = &scan
		e.RetryAfter = 1
		return scan, e
	case scan.State != api.ScanDone:
		return scan, pick.Unusable(message.New("source.failed", "source", source, "reason", scan.Codes.Of("error", scan.Error)))
	}
	return scan, s.CatchUp(r.Context(), scan.Index)
}

// latestSnapshot returns a user's latest matching snapshot that an online machine holds, or nil.
func (s *Handlers) latestSnapshot(v fsm.View, user string, match func(*fsm.Tree) bool) (latest *fsm.Tree) {
	online := s.Environments.Online()
	for t := range v.Trees() {
		isOlder := latest != nil && t.Taken.At.Before(latest.Taken.At)
		if t.User() != user || v.EnvironmentSource(t) == "" || !match(t) || isOlder {
			continue
		}
		if slices.ContainsFunc(t.Sources(), func(h fsm.Holder) bool { return online[h.Node] }) {
			latest = t
		}
	}
	return latest
}

// inheritExported copies the exported variables of e to made: all if they are the caller's own, and
// its parameters if the caller may read its code. Those of the caller's terminal take precedence.
func (s *Handlers) inheritExported(r *http.Request, e *fsm.Experiment, made *spec.Result, q spec.Request) {
	v := s.View(r)
	old := v.Spec(e)
	hidden := v.HidesCode(v.Batch(e.Batch))
	var export sbatch.Export
	if made.Spec.Sbatch {
		export = sbatch.Parse(made.Spec.Script).Export
	}
	all := export.Values()
	switch {
	case len(q.Exported) > 0 && q.Terminal == nil: // a program has replaced them
	case e.User == handler.CallerOf(r).User:
		maps.Copy(all, old.Exported)
		if len(q.Exported) == 0 { // a clone may have another script
			maps.Copy(all, made.Spec.Exported)
		}
	case old.Terminal != nil && !hidden:
		maps.Copy(all, old.Variables())
	case len(old.Variables()) > 0, old.Terminal == nil && len(old.Exported) > 0:
		made.Warnings = append(made.Warnings, spec.Problem{Message: message.New("source.exported_dropped", "user", e.User, "experiment", e.ID)})
	}
	for name, value := range q.Exported {
		if q.Terminal == nil || export.Passes(name) {
			all[name] = value
		}
	}
	made.Spec.Exported = all
	if old.Terminal == nil {
		return
	}
	t := *cmp.Or(made.Spec.Terminal, &fsm.Terminal{})
	read := slices.Sorted(slices.Values(slices.Concat(t.Variables, old.Terminal.Variables)))
	t.Variables = slices.DeleteFunc(slices.Compact(read), func(name string) bool {
		_, isExported := all[name]
		return !isExported
	})
	if hidden && q.Terminal == nil {
		t.Left = nil
	}
	made.Spec.Terminal = &t
}
