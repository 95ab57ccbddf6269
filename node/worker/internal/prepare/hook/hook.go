// Package hook defines how the parts of a run are prepared. A hook reads a [Request], and returns
// what it adds to the job as a [Result]. It takes part in the phases whose interfaces it
// implements, which run in the order of this file.
package hook

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// DownloadsVariable names the directory in which the Python hooks keep downloads. It is set for a
// job whose data directory does not outlive its run or its code.
const DownloadsVariable = "CVLAB_DOWNLOADS"

// Hook prepares one aspect of a run.
type Hook interface {
	// Name names the hook's state directory.
	Name() string
}

// Fetcher is a hook that acts before anything large is in the run directory, because the attempt
// may have to return to the queue.
type Fetcher interface {
	Fetch(context.Context, Request) (Result, error)
}

// Populator is a hook that writes into the run directory while the node still owns it.
type Populator interface {
	Populate(context.Context, Request) (Result, error)
}

// Prestarter is a hook that acts once the user owns the run directory. The user could plant links
// there, so it must access it with the user's permissions.
type Prestarter interface {
	Prestart(context.Context, Request) (Result, error)
}

// Sealer is a hook that acts once the job is complete, to record or move its files.
type Sealer interface {
	Seal(context.Context, Request) (Result, error)
}

// Cleaner is a hook that leaves something outside its state directory. Cleanup runs after the job's
// exit, possibly in another daemon than the other phases, and again after a crash.
type Cleaner interface {
	Cleanup(context.Context, Ended) error
}

// Ended is an attempt whose job has exited.
type Ended struct {
	Token fsm.Token
	// Attempt and Spec are nil if the state does not know the attempt.
	Attempt *fsm.Attempt
	Spec    *fsm.Spec

	RunDir, StateDir string
	Record           places.Record
}

// Result is what a hook adds to a job. The zero value changes nothing.
type Result struct {
	// Rewrites translate the paths in the job's command and variables. They apply first.
	Rewrites []func(string) string
	Env      map[string]string // variables to set
	Unset    []string
	Mounts   []executor.Mount
	// Places are the directories outside the run directory that the hook lets the job write to.
	Places []places.Place
	// Argv and Dir replace the job's command and working directory.
	Argv []string
	Dir  string
	// Container makes the job run in a container.
	Container *container.Plan
	// Notes begin the job's output.
	Notes []message.Message
	// Packages lists the job's Python packages.
	Packages string
}

// Set adds a variable.
func (r *Result) Set(name, value string) {
	if r.Env == nil {
		r.Env = map[string]string{}
	}
	r.Env[name] = value
}

// AddCommand writes a script under some names into the hook's state directory, and puts that first
// in the job's PATH. A hook may call it once, because the directory then belongs to the job.
func (r *Result) AddCommand(o Request, script string, names ...string) error {
	dir := layout.RealPath(o.StateDir)
	if err := layout.MakeStateDir(dir); err != nil {
		return err
	}
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(script), 0o700); err != nil {
			return err
		}
	}
	r.Set("PATH", dir+string(filepath.ListSeparator)+EnvMap(o.Job.Env)["PATH"])
	return layout.HandOver(dir, o.Job.Account)
}

// Declare adds places that are no layers.
func (r *Result) Declare(kind places.Kind, paths ...string) {
	for _, path := range paths {
		r.Places = append(r.Places, places.Place{Kind: kind, Path: path})
	}
}

// Apply returns job with the changes of r.
func (r Result) Apply(job executor.Job) executor.Job {
	job.Argv, job.Env = slices.Clone(job.Argv), slices.Clone(job.Env)
	for _, rewrite := range r.Rewrites {
		for _, list := range [][]string{job.Argv, job.Env} {
			for i, text := range list {
				list[i] = rewrite(text)
			}
		}
	}
	if len(r.Env)+len(r.Unset) > 0 {
		env := EnvMap(job.Env)
		for _, name := range r.Unset {
			delete(env, name)
		}
		maps.Copy(env, r.Env)
		job.Env = EnvList(env)
	}
	if r.Argv != nil {
		job.Argv = r.Argv
	}
	job.Dir, job.Container = cmp.Or(r.Dir, job.Dir), cmp.Or(r.Container, job.Container)
	// Another daemon's processes cannot be frozen, so the job is killed if contact with the cluster
	// is lost.
	if r.Container != nil && r.Container.Runtime.Kind == container.Docker && job.ContactLoss == supervisor.ContactFreeze {
		job.ContactLoss = supervisor.ContactKill
	}
	// A directory is mounted before those inside it.
	job.Mounts = slices.Concat(job.Mounts, r.Mounts)
	slices.SortStableFunc(job.Mounts, func(a, b executor.Mount) int { return len(a.Target) - len(b.Target) })
	return job
}

// Node is what all hooks know about this machine.
type Node struct {
	NodeName, BootID string
	Replica          *replica.Replica
	Dirs             *layout.Layout
	Logger           *slog.Logger
	Trees            Trees
	Servers          Servers // may be nil
	// OpenFile opens a file of an earlier attempt, on any machine. It may be nil.
	OpenFile func(ctx context.Context, run runs.Ref, name string) (*runs.Reader, error)
	// Budget is that of the disk with the run directories. If nil, no space is kept free.
	Budget *diskbudget.Budget
	// CheckMounts returns an error if a job of user cannot get the mounts. If nil, no job can.
	CheckMounts func(ctx context.Context, user *account.Account, mounts []executor.Mount) error
	// FileLinks guards the links to single files, which attempts share.
	FileLinks sync.Mutex
}

// Trees provides the datasets and environment snapshots that this machine holds.
type Trees interface {
	// Use returns a lease on a tree. An error means that this machine cannot provide it.
	Use(ctx context.Context, tree string) (*trees.Lease, error)
	// View returns the layers that show a tree to a run.
	View(ctx context.Context, l *trees.Lease, o trees.ViewOptions, progress func()) (*trees.View, error)
	// Intact reports whether this machine has an unchanged original of a tree.
	Intact(ctx context.Context, tree string) bool
	// EqualFiles returns the local files that equal a tree's. files maps its paths to local ones.
	EqualFiles(ctx context.Context, tree string, files map[string]string) ([]string, error)
	// FindPath returns the first path in a tree that matches, or "".
	FindPath(ctx context.Context, tree string, match func(path string) bool) (string, error)
}

// Servers knows which of this machine's file servers do not respond.
type Servers interface {
	// Silent returns the mounts that do not respond, of those that some paths depend on, or with
	// nil of all.
	Silent(ctx context.Context, paths []string) []string
	// Blocks reports whether an experiment needs such a mount, and if so has its attempts
	// withdrawn. If its start is stuck, any silent mount is taken for the cause.
	Blocks(ctx context.Context, e *fsm.Experiment, s *fsm.Spec, stuck bool) bool
}

// Silent is Servers.Silent.
func (n *Node) Silent(ctx context.Context, paths ...string) []string {
	if n.Servers == nil {
		return nil
	}
	return n.Servers.Silent(ctx, paths)
}

const remarksNote = layout.OwnPrefix + "-remarks.json"

// Remarks returns what the hooks have recorded for the outcome of an attempt.
func (n *Node) Remarks(experiment uint64, attempt int) (r outcome.Remarks) {
	n.Dirs.ReadNote(experiment, attempt, remarksNote, &r)
	return r
}

// Remark changes the remarks on an attempt.
func (n *Node) Remark(a *fsm.Attempt, change func(*outcome.Remarks)) error {
	r := n.Remarks(a.Experiment, a.Number)
	change(&r)
	return n.Dirs.WriteNote(a.Experiment, a.Number, remarksNote, r)
}

// mountCheckTime is the timeout for trying a mount, which may involve a file server.
const mountCheckTime = 30 * time.Second

// TryMounts returns an error if a job of user cannot get the mounts.
func (n *Node) TryMounts(ctx context.Context, user *account.Account, mounts []executor.Mount) error {
	if n.CheckMounts == nil {
		return errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, mountCheckTime)
	defer cancel()
	return n.CheckMounts(ctx, user, Result{Mounts: mounts}.Apply(executor.Job{}).Mounts)
}
