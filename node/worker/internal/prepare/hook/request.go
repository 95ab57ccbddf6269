package hook

import (
	"context"
	"maps"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// Request describes the attempt that a hook prepares. Hooks must not modify what it refers to.
type Request struct {
	Attempt    fsm.Attempt // with only the GPUs of this machine
	Experiment fsm.Experiment
	Spec       fsm.Spec
	// HoldLease starts the renewal of the attempt's lease. It is called before every slow transfer.
	HoldLease func()

	Person     *account.Person // the account to run as; nil means the node's
	Place      Placement
	Rendezvous *Rendezvous
	Trees      map[string]*trees.Lease // all of the spec's inputs, by tree
	// Original is the experiment whose files a shell gets, or nil.
	Original *fsm.Experiment

	// Job and Places have the results of the hooks that have run so far.
	Job    executor.Job
	Places []places.Place
	// StateDir is for the hook's own files, and is removed after the attempt. A hook that needs it
	// calls layout.MakeStateDir.
	StateDir string
}

// Placement is where a job sees its run directory. Programs record absolute paths in checkpoints
// and compare them when they resume, so all attempts of an experiment use the path of the first.
type Placement struct {
	Real    string          // the run directory while the attempt is prepared
	Visible string          // its path for the job
	Mount   *executor.Mount // nil if Visible is this machine's own path
}

// Visible returns the path at which the job sees a path in its run directory. Hooks need it only
// for paths that they write into files; the job's command, variables and directory are translated
// last.
func (o Request) Visible(path string) string {
	return layout.ReplacePaths(path, o.Place.Real, o.Place.Visible)
}

// InContainer reports whether the job runs in a container.
func (o Request) InContainer() bool { return o.Spec.Image != "" && !o.Spec.NeedsKit() }

// WhileWanted calls bring to fetch data for an attempt, and fails as soon as the attempt is closed.
// The transfer may be slow and the leader reclaims attempts that do not report, so the attempt's
// lease is renewed from here on.
func (o Request) WhileWanted(ctx context.Context, r *replica.Replica, bring func(context.Context) error) error {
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

// Decided waits until the replica has the attempt, and therefore everything before it. On the other
// ranks of a gang it also waits for the Start of rank 0, which decides how the gang resumes.
func (o Request) Decided(ctx context.Context, r *replica.Replica) (fsm.View, *fsm.Attempt, error) {
	token := o.Attempt.Token
	follows := o.Attempt.Rank(r.ID()) > 0
	known := r.Await(ctx, func(v fsm.View) bool {
		a := v.Attempt(token)
		return a != nil && (!follows || a.Parts()[0].State() != fsm.AttemptAssigned)
	})
	v := r.View()
	if a := v.Attempt(token); known && a != nil {
		return v, a, nil
	}
	if ctx.Err() != nil {
		return v, nil, context.Cause(ctx)
	}
	return v, nil, replica.ErrClosed
}

// OwnVariables returns the variables that the submission sets or exports.
func (o Request) OwnVariables() map[string]string {
	all := map[string]string{}
	maps.Copy(all, o.Spec.Exported)
	maps.Copy(all, o.Spec.Env)
	return all
}
