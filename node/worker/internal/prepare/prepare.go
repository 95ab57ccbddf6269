// Package prepare turns an assigned attempt into a job that the executor can launch. It selects the
// account, creates the run directory, builds the command and the environment, copies in code,
// checkpoints and files, and wraps the command in its container or Python environment.
//
// [Preparer.Prepare] is the entry point. To provide a run with something new, write a [hook.Hook]
// and add it to the list in hooks.go.
package prepare

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/resources"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/accounts"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/code"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/containers"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/datasets"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/environment"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/resume"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/scratch"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/script"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/shell"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// Config describes what this machine provides to its jobs.
type Config struct {
	// RunsDir holds the working directory of every attempt.
	RunsDir string
	// NodeName is the node name that is passed to jobs.
	NodeName string
	// Renumbered reports whether CUDA may number the GPUs differently from the node. It may be nil.
	Renumbered func() bool
	// NodeUser is the user who runs the node. Only that user's jobs inherit the node's credentials.
	NodeUser string
	// ServerURL is the URL at which jobs reach this node. AccessToken creates an attempt's token
	// for it, and may be nil.
	ServerURL   string
	AccessToken func(attempt fsm.Token) (string, error)
	Kit         Kit
	// Login returns the base environment of jobs. If nil, the daemon's environment is used.
	Login func(ctx context.Context) map[string]string
	// Environments maps the Python environments that users may select to their directories.
	// DefaultEnvironment applies to commands that select none.
	Environments map[string]string
	// Secrets returns the variables that a user's runs in a project receive in addition to the
	// requested ones. It may be nil.
	Secrets func(user, project string) (map[string]string, error)
	// Code fetches shipped code, which is unpacked under CodeDir once for all runs that use it.
	Code    code.Code
	CodeDir string
	// Trees provides datasets and environment snapshots. If nil, no attempt that needs one starts.
	Trees hook.Trees
	// Servers reports the outages of file servers. It may be nil.
	Servers hook.Servers
	// OpenFile opens a file of an earlier attempt, on any machine. It may be nil.
	OpenFile func(ctx context.Context, run runs.Ref, name string) (*runs.Reader, error)
	// Earlier fetches files of earlier runs.
	Earlier code.Earlier
	// Restorer fetches the files of earlier attempts. If nil, no attempt resumes in place.
	Restorer resume.Restorer
	// Share returns an attempt's share of this machine. If nil, jobs get no weight and no limit.
	Share func(a *fsm.Attempt, s *fsm.Spec) resources.Share
	// Budget is that of the disk with the run directories. If nil, no space is kept free.
	Budget *diskbudget.Budget
	// CheckMounts returns an error if a job of user cannot get the mounts. If nil, no job can.
	CheckMounts func(ctx context.Context, user *account.Account, mounts []executor.Mount) error
}

// Request is one attempt to prepare. Attempt.GPUs lists only the GPUs of this machine.
type Request struct {
	Attempt    fsm.Attempt
	Experiment fsm.Experiment
	Spec       fsm.Spec
	// Meet returns where the processes of the attempt find each other. It may wait for rank 0.
	Meet func(ctx context.Context) (*hook.Rendezvous, error)
	// HoldLease starts the renewal of the attempt's lease. It is called before every slow transfer.
	HoldLease func()
}

// Result is a prepared job, with the details that its fsm.Start reports.
type Result struct {
	Job executor.Job
	resume.Report
	KitCode string // see Kit.Code; empty unless it runs the machine's kit

	// Packages lists the job's Python packages. It is empty if they are unknown.
	Packages string

	WorkDir   string          // this machine's path for the running attempt
	Displaced message.Message // why the job does not get the path of the first attempt

	notes  []message.Message // for the beginning of the job's output
	places []places.Place
}

// Preparer prepares the attempts of one machine. It is safe for concurrent use.
type Preparer struct {
	*hook.Node
	cfg         Config
	checkpoints resume.Checkpoints

	accounts     *accounts.Hook
	scratch      *scratch.Hook
	code         *code.Hook
	script       *script.Hook
	environments *environment.Hook
	shells       *shell.Hook
	containers   *containers.Hook

	layers  *layer.Maker
	python  *pythonHooks
	held    heldTrees
	grids   sync.Pool  // of *spec.Grid
	testing sync.Mutex // held by TestJob
}

// New returns a Preparer. If checkpoints is nil, no attempt resumes.
func New(cfg Config, r *replica.Replica, checkpoints resume.Checkpoints, bootID string, logger *slog.Logger) *Preparer {
	n := &hook.Node{
		NodeName: cfg.NodeName, BootID: bootID, Replica: r, Dirs: layout.New(cfg.RunsDir), Logger: logger,
		Trees: cfg.Trees, Servers: cfg.Servers, Budget: cfg.Budget, CheckMounts: cfg.CheckMounts, OpenFile: cfg.OpenFile,
	}
	users := accounts.New(n, cfg.Login)
	layers := &layer.Maker{Node: n}
	return &Preparer{
		Node: n, cfg: cfg, checkpoints: checkpoints, layers: layers,
		accounts:     users,
		scratch:      scratch.New(n),
		code:         code.New(n, cfg.Code, cfg.Earlier, cfg.CodeDir, cfg.Kit.Dir),
		script:       &script.Hook{Node: n},
		environments: environment.New(n, layers, cfg.Environments),
		shells:       &shell.Hook{Node: n, Accounts: users},
		containers:   containers.New(n, users),
		python:       &pythonHooks{dir: n.Dirs.PythonDir(), logger: logger},
	}
}

// Prepare creates everything that an attempt needs on this machine, and reports its progress
// through archive.Progress. The error wraps hook.ErrUnavailable if another machine may succeed, and
// replica.ErrClosed if the attempt was closed in the meantime. Call Release afterwards in any case.
func (p *Preparer) Prepare(ctx context.Context, r Request) (Result, error) {
	archive.Progress(ctx, 0)
	if r.Spec.KitCopy {
		r.Spec = *r.Spec.On(p.Replica.View().Node(p.Replica.ID()))
	}
	person, err := p.accounts.PersonOf(ctx, r.Experiment.User, r.Attempt.RunAs)
	if err != nil {
		return Result{}, err
	}
	return p.prepare(ctx, r, person)
}

// prepare is Prepare for a request whose account is known.
func (p *Preparer) prepare(ctx context.Context, r Request, person *account.Person) (res Result, err error) {
	o := hook.Request{Attempt: r.Attempt, Experiment: r.Experiment, Spec: r.Spec, HoldLease: r.HoldLease, Person: person}
	p.DropState(ctx, o.Attempt.Experiment, o.Attempt.Number) // of an interrupted start
	if person != nil {
		if person.Passage, err = person.FindPassage(filepath.Dir(p.cfg.RunsDir)); err != nil {
			return res, hook.NotHere(err)
		}
	}
	if len(o.Spec.Inputs)+len(o.Spec.LocalData) > 0 {
		o.HoldLease() // the directories may be on a slow file server
		if err := datasets.CheckLocalData(o); err != nil {
			return res, err
		}
		if o.Trees, err = p.holdInputs(ctx, o.Attempt.Token, o.Spec.Inputs); err != nil {
			return res, err
		}
	}
	if o.Rendezvous, err = r.Meet(ctx); err != nil {
		return res, err
	}
	if res.Job, err = p.job(ctx, o, o.Rendezvous); err != nil {
		return res, err
	}
	if o.Original, err = p.findOriginal(ctx, o); err != nil {
		return res, err
	}
	if o.Place, err = p.place(ctx, o, &res); err != nil {
		return res, err
	}
	if o.Spec.UsesMachineKit() {
		res.KitCode = p.KitCode(ctx)
	}
	resumer := p.resumer()
	if err := p.runHooks(ctx, o, p.hooks(resumer), &res); err != nil {
		resumer.Abandon(ctx, o)
		if errors.Is(err, trees.ErrChanged) && p.awaitUnlisted(ctx, slices.Collect(maps.Keys(o.Trees))...) {
			err = outdated{err}
		}
		return res, err
	}
	res.Report = resumer.Report()
	return res, nil
}

// Recover returns the Result of an attempt that an earlier daemon prepared, without the job, and
// the rendezvous port if this machine is rank 0 of a gang.
func (p *Preparer) Recover(ctx context.Context, token fsm.Token, experiment uint64, attempt int) (res Result, port int) {
	res = Result{Report: p.resumer().Recover(experiment, attempt), KitCode: p.kitCodeOf(ctx, token)}
	p.recoverPlace(experiment, attempt, &res)
	var g hook.Rendezvous
	if p.Dirs.ReadNote(experiment, attempt, layout.GangNote, &g) && g.Rank == 0 {
		port = g.Port
	}
	return res, port
}

// DropResumeCopy removes the checkpoint copy and the script of an attempt once the replica has
// recorded its end.
func (p *Preparer) DropResumeCopy(ctx context.Context, token fsm.Token) {
	p.resumer().DropCheckpoint(ctx, token)
	p.script.Drop(ctx, token)
}

// Requeued reports whether an attempt has called "scontrol requeue".
func (p *Preparer) Requeued(experiment uint64, attempt int) bool {
	return p.script.Requeued(experiment, attempt)
}

// PruneCode deletes unpacked code that no unfinished experiment needs. held returns the code
// digests of the attempts that the worker still holds.
func (p *Preparer) PruneCode(ctx context.Context, held func() []string) { p.code.Prune(ctx, held) }

// PruneSnapshots deletes what was derived from evicted environment snapshots, until ctx is done.
func (p *Preparer) PruneSnapshots(ctx context.Context) error {
	return p.environments.PruneSnapshots(ctx)
}

// SweepScratch removes the scratch directories of ended attempts, until ctx is done.
func (p *Preparer) SweepScratch(ctx context.Context) error { return p.scratch.Sweep(ctx) }
