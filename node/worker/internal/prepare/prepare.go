// Package prepare turns an assigned attempt into a job that the executor can launch. It selects the
// account, creates the run directory, builds the command and the environment, copies in code,
// checkpoints and files, and wraps the command in its container or Python environment.
//
// [Preparer.Prepare] is the entry point. To provide a run with something new, add a step there, and
// remove what the step leaves behind in [Preparer.Cleanup].
package prepare

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/resources"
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
	Code    Code
	CodeDir string
	// Trees provides datasets and environment snapshots. If nil, no attempt that needs one starts.
	Trees Trees
	// Earlier fetches files of earlier runs.
	Earlier Earlier
	// Restorer fetches the files of earlier attempts. If nil, no attempt resumes in place.
	Restorer Restorer
	// Share returns an attempt's share of this machine. If nil, jobs get no weight and no limit.
	Share func(a *fsm.Attempt, s *fsm.Spec) resources.Share
	// CheckMounts returns an error if a job of user cannot get the mounts. If nil, no job can.
	CheckMounts func(ctx context.Context, user *account.Account, mounts []executor.Mount) error
}

// Request is one attempt to prepare. Attempt.GPUs lists only the GPUs of this machine.
type Request struct {
	Attempt    fsm.Attempt
	Experiment fsm.Experiment
	Spec       fsm.Spec
	// Meet returns where the processes of the attempt find each other. It may wait for rank 0.
	Meet func(ctx context.Context) (*Rendezvous, error)
	// HoldLease starts the renewal of the attempt's lease. It is called before every slow transfer.
	HoldLease func()

	person *account.Person // local account to run as; nil means the node's
	place  placement
	trees  map[string]*trees.Lease // the inputs that this machine has, by tree
	// original is the experiment whose files a shell gets, or nil.
	original *fsm.Experiment
}

// Result is a prepared job, with the details that its fsm.Start reports.
type Result struct {
	Job     executor.Job
	Resumed *fsm.Resumed    // the checkpoint from which it resumes, or nil
	Anew    message.Message // why a later attempt does not resume
	KitCode string          // see Kit.Code; empty unless it runs the machine's kit

	// Packages lists the job's Python packages. It is empty if they are unknown.
	Packages string

	WorkDir   string          // this machine's path for the running attempt
	Displaced message.Message // why the job does not get the path of the first attempt
	// Restored, Clean and Addition are as in fsm.Attempt.
	Restored *fsm.Restored
	Clean    message.Message
	Addition *fsm.Addition

	inherited  inherited
	recalled   recalled
	inputs     *runs.Inputs
	resumeCopy string // path of CVLAB_RESUME_FROM in the run directory
	unusable   bool   // no published checkpoint could be fetched

	datasetMounts []executor.Mount
	notes         []message.Message // for the beginning of the job's output
}

// Preparer prepares the attempts of one machine. It is safe for concurrent use.
type Preparer struct {
	cfg     Config
	bootID  string
	replica *replica.Replica
	logger  *slog.Logger

	dirs      *Layout
	accounts  *accounts
	python    *pythonHooks
	portable  *portableProgram
	code      *shippedCode
	earlier   *earlierFiles
	resumer   *resumer
	inheritor *inheritor
	held      heldTrees
	moved     *codeStore // relocated environment snapshots
	grids     sync.Pool  // of *spec.Grid
	testing   sync.Mutex // held by TestJob
}

// New returns a Preparer. If checkpoints is nil, no attempt resumes.
func New(cfg Config, r *replica.Replica, checkpoints Checkpoints, bootID string, logger *slog.Logger) *Preparer {
	dirs := &Layout{runs: cfg.RunsDir}
	return &Preparer{
		cfg: cfg, bootID: bootID, replica: r, logger: logger, dirs: dirs,
		accounts:  &accounts{nodeLogin: cfg.Login, dirs: dirs, logger: logger},
		python:    &pythonHooks{dir: dirs.pythonDir(), logger: logger},
		portable:  newPortableProgram(dirs),
		code:      &shippedCode{source: cfg.Code, store: codeStore{dir: cfg.CodeDir}, kit: cfg.Kit, dirs: dirs, replica: r, logger: logger},
		moved:     &codeStore{dir: dirs.relocatedDir()},
		earlier:   &earlierFiles{source: cfg.Earlier, code: cfg.Code, replica: r},
		inheritor: &inheritor{source: cfg.Restorer, dirs: dirs, replica: r, logger: logger},
		resumer:   &resumer{source: checkpoints, replica: r, logger: logger},
	}
}

// Dirs returns the layout of the run directories.
func (p *Preparer) Dirs() *Layout { return p.dirs }

// Prepare creates everything that an attempt needs on this machine, and reports its progress
// through archive.Progress. The error wraps ErrUnavailable if another machine may succeed, and
// replica.ErrClosed if the attempt was closed in the meantime. Call Release afterwards in any case.
func (p *Preparer) Prepare(ctx context.Context, o Request) (res Result, err error) {
	archive.Progress(ctx, 0)
	if o.Spec.KitCopy {
		o.Spec = *o.Spec.On(p.replica.View().Node(p.replica.ID()))
	}
	if o.person, err = p.accounts.personOf(ctx, o); err != nil {
		return res, err
	}
	return p.prepare(ctx, o)
}

// prepare is Prepare for a request whose account is known.
func (p *Preparer) prepare(ctx context.Context, o Request) (res Result, err error) {
	if o.person != nil {
		if o.person.Passage, err = o.person.FindPassage(filepath.Dir(p.cfg.RunsDir)); err != nil {
			return res, notHere{err}
		}
	}
	if len(o.Spec.Inputs)+len(o.Spec.LocalData) > 0 {
		o.HoldLease() // the directories may be on a slow file server
		if err := checkLocalData(o); err != nil {
			return res, err
		}
		if o.trees, err = p.holdInputs(ctx, o.Attempt.Token, o.Spec.Inputs); err != nil {
			return res, err
		}
	}
	meeting, err := o.Meet(ctx)
	if err != nil {
		return res, err
	}
	if res.Job, err = p.job(ctx, o, meeting); err != nil {
		return res, err
	}
	if o.original, err = p.findOriginal(ctx, o); err != nil {
		return res, err
	}
	if o.place, err = p.place(ctx, o, &res); err != nil {
		return res, err
	}
	if o.Spec.UsesMachineKit() {
		res.KitCode = p.KitCode(ctx)
	}
	for _, step := range []func(context.Context, Request, *Result) error{
		// The node still owns the run directory, so these steps may write into it.
		p.inheritor.gather, p.resumer.resume, p.recallCommand, p.code.bringCode, p.announceCommand, p.earlier.bringEarlier,
		p.listSupplied, p.inheritor.place, p.bringOriginal, p.dirs.noteOrigin, p.noteForOlderNodes, p.transferOwnership,
		// The user could now plant links in it, so these steps act with the user's permissions.
		refreshGit, p.addArguments, p.provideDatasets, p.addScript(meeting), p.wrapCommand, sealInputs, announce,
	} {
		archive.Progress(ctx, 0)
		if err := step(ctx, o, &res); err != nil {
			p.inheritor.abandon(ctx, o)
			return res, err
		}
	}
	p.finishMounts(ctx, o, &res.Job, res.datasetMounts)
	return res, p.openContainer(&res.Job)
}

func (p *Preparer) transferOwnership(_ context.Context, o Request, res *Result) error {
	return handOver(p.dirs.RunDir(o.Attempt.Experiment, o.Attempt.Number), res.Job.Account)
}

func (p *Preparer) wrapCommand(ctx context.Context, o Request, res *Result) error {
	if inContainer(&o.Spec) { // the runtime performs the mount
		p.relocate(o, &res.Job)
		return p.contain(ctx, o, &res.Job)
	}
	copies, err := p.provideSnapshots(ctx, o, &res.Job)
	if err != nil {
		return err
	}
	program := res.Job.Argv[0]
	if err := asPerson(res.Job.Account, func() error { return p.surround(&o.Spec, &res.Job, copies) }); err != nil {
		return err
	}
	res.Packages = listPackages(o, &res.Job, program)
	return nil
}

// Recover returns the Result of an attempt that an earlier daemon prepared, without the job, and
// the rendezvous port if this machine is rank 0 of a gang.
func (p *Preparer) Recover(ctx context.Context, token fsm.Token, experiment uint64, attempt int) (res Result, port int) {
	res = p.dirs.readOrigin(experiment, attempt)
	res.KitCode = p.kitCodeOf(ctx, token)
	p.recoverPlace(experiment, attempt, &res)
	return res, p.dirs.portOf(experiment, attempt)
}

// Cleanup removes the inputs from the run directory of an attempt that has exited, so that only its
// results remain. Call it before the exit is reported.
func (p *Preparer) Cleanup(ctx context.Context, token fsm.Token, experiment uint64, attempt int) {
	p.Vacate(ctx, token, experiment, attempt)
	dir := p.dirs.RunDir(experiment, attempt)
	p.dropDatasets(token)
	if a, s := p.replica.SpecOf(token); a != nil && s.Code != "" {
		p.code.releaseVenv(s.Code, token)
	}
	p.dropInputs(ctx, token, dir, runs.FromSubmission)
	p.dropAccess(ctx, token, dir)
}

// DropResumeCopy removes the checkpoint copy and the script of an attempt once the replica has
// recorded its end.
func (p *Preparer) DropResumeCopy(ctx context.Context, token fsm.Token) {
	v := p.replica.View()
	if a := v.Attempt(token); a != nil && p.resumer.unneededCopy(v, a) {
		p.dropInputs(ctx, token, p.dirs.RunDir(a.Experiment, a.Number), runs.FromCheckpoint)
	}
	p.dropScript(ctx, token)
}

// PruneCode deletes unpacked code that no unfinished experiment needs. held returns the code
// digests of the attempts that the worker still holds.
func (p *Preparer) PruneCode(ctx context.Context, held func() []string) { p.code.dropCode(ctx, held) }

// whileWanted calls bring to fetch data for an attempt, and fails as soon as the attempt is closed.
// The transfer may be slow and the leader reclaims attempts that do not report, so the attempt's
// lease is renewed from here on.
func (o Request) whileWanted(ctx context.Context, r *replica.Replica, bring func(context.Context) error) error {
	o.HoldLease()
	g, ctx := errgroup.WithContext(ctx)
	brought, done := context.WithCancel(ctx)
	g.Go(func() error {
		if r.Await(brought, func(fsm.View) bool { return r.Ended(o.Attempt.Token) }) {
			return replica.ErrClosed
		}
		return nil
	})
	g.Go(func() error {
		defer done()
		return bring(ctx)
	})
	return g.Wait()
}

// ErrUnavailable means that an attempt, or its part of a gang, cannot start on this machine
// although it could on others.
var ErrUnavailable = errors.New("not available on this machine")

// notHere is an error meaning that this machine lacks something that another machine may have.
type notHere struct{ error }

// Is implements errors.Is for ErrUnavailable.
func (notHere) Is(target error) bool { return target == ErrUnavailable }

// Said returns the message.
func (e notHere) Said() message.Message { return message.Of(e.error) }
