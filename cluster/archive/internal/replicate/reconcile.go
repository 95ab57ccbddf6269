// Package replicate carries out the decisions of package plan: it sends snapshots and log tails to
// other machines, and drops content that they have verified.
package replicate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/capture"
	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/internal/survey"
	"github.com/deveronica/cvlab/cluster/archive/internal/transfer"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Reconciler brings the copies of one experiment in line with its plan. It is safe for concurrent
// use.
type Reconciler struct {
	*survey.Surveyor
	Archiver  *capture.Archiver
	Transport *transfer.Transport
	Logger    *slog.Logger
}

// task is a request to reconcile an experiment, or only to copy one running attempt of it.
type task struct {
	scope catalog.Scope
	// holders lists other machines that are known to have a part of it.
	holders []string
	evict   plan.Eviction
	second  bool // plan.Input.SecondCopies
}

// errUnverified means that content was retained because a verifier did not vouch for it.
var errUnverified = errors.New("another machine has not verified its copy")

// reconcile returns the plan that it has carried out, with only the drops that have happened.
func (rc *Reconciler) reconcile(ctx context.Context, t task) (plan.Plan, error) {
	whole := t.scope.Run == runs.Ref{}
	var unfinished error
	if whole {
		unfinished = rc.finalize(ctx, t.scope.Experiment)
	}
	h, err := rc.Catalog.Load(t.scope)
	if err != nil {
		return plan.Plan{}, err
	}
	release := rc.hold(h)
	defer release()
	in, p, err := rc.decide(ctx, t)
	if err != nil {
		return p, err
	}
	if whole {
		if learned, err := rc.learn(ctx, in, p); learned {
			return plan.Plan{Pending: true}, cmp.Or(err, peer.ErrBusy)
		}
		rc.Catalog.SetExtra(t.scope.Experiment, p.Extra)
	}
	if t.evict.Bytes == 0 { // eviction must not wait for a transfer
		err = rc.send(ctx, t.scope, p.Sends)
	}
	if !whole {
		return p, err
	}
	for _, s := range h.Snapshots {
		if s.Checked() && !p.Pending && !p.Missing && p.Short[plan.Essential] == 0 {
			err = errors.Join(err, rc.Catalog.DropTails(s.Run, func(*catalog.Tail) bool { return true }))
		}
	}
	err = errors.Join(unfinished, err, rc.drop(ctx, t.scope, &p))
	return p, err
}

// finalize takes or updates the final snapshots of an experiment's runs on this disk.
func (rc *Reconciler) finalize(ctx context.Context, experiment uint64) (failed error) {
	for _, sum := range rc.Catalog.Runs(experiment) {
		if rc.Catalog.Owns(sum.Run) && rc.Topo.Over(sum.Run) && !rc.Topo.Deleted(sum.Run) {
			final, err := rc.Archiver.Finalize(ctx, sum.Run)
			if err == nil {
				err = rc.Archiver.PackCaches(ctx, final)
			}
			if !errors.Is(err, fs.ErrNotExist) {
				failed = errors.Join(failed, err)
			}
		}
	}
	return failed
}

// hold retains the content of running jobs' snapshots, which may be replaced faster than they are
// sent.
func (rc *Reconciler) hold(h *catalog.Holdings) (release func()) {
	pins := rc.Catalog.Store.Pin()
	releases := []func(){pins.Release}
	for _, s := range h.Snapshots {
		switch {
		case s.Run.Node != rc.Topo.Self:
		case s.Label() == snapshot.Published:
			releases = append(releases, publish.Hold(rc.Catalog.Files.Records(s.Run.Token.String()), s.Published))
			fallthrough
		case s.Label() == snapshot.Quiet:
			for _, e := range s.Entries {
				rc.Catalog.Store.Has(e.Content, pins)
			}
		}
	}
	return func() {
		for _, release := range releases {
			release()
		}
	}
}

// decide asks the machines that usually suffice, and all of them if those lack room or content. It
// records in the catalog what it has found.
func (rc *Reconciler) decide(ctx context.Context, t task) (in plan.Input, p plan.Plan, err error) {
	record := rc.Catalog.Surveying(t.scope.Experiment)
	_, awake := rc.Topo.Machines()
	usual := slices.Concat(t.holders, rc.Topo.PreferredPeers(t.scope.Experiment, rc.Topo.Copies()), []string{rc.Topo.Self})
	for _, sum := range rc.Catalog.Runs(t.scope.Experiment) {
		usual = append(usual, sum.Run.Node)
		if sum.Run.Attempt > 1 && t.scope.Run == (runs.Ref{}) {
			usual = append(usual, awake...)
		}
	}
	usual = slices.DeleteFunc(slices.Clone(awake), func(node string) bool { return !slices.Contains(usual, node) })
	in = plan.Input{
		Self: rc.Topo.Self, Copies: rc.Topo.Copies(), LiveCopies: rc.Topo.LiveCopies(),
		Classifier: rc.Catalog.Classifier, Evict: t.evict, SecondCopies: t.second,
	}
	for _, nodes := range [][]string{usual, awake} {
		if in.View, err = rc.Take(ctx, t.scope, nodes); err != nil {
			return in, p, err
		}
		in.Runs = map[runs.Ref]plan.Status{}
		for _, s := range in.Snapshots {
			in.Runs[s.Run] = rc.Catalog.Status(s.Run)
		}
		p = plan.Decide(in)
		if len(nodes) == len(awake) || (!p.Missing && p.Short == (plan.Room{})) {
			p.Pending = p.Pending || (len(in.Machines) < len(nodes) && p.Short != plan.Room{})
			break
		}
	}
	if t.scope.Run == (runs.Ref{}) {
		record(rc.groups(in, t.scope.Experiment), slices.Max(p.Short[plan.Bulk:]) > 0)
	}
	return in, p, nil
}

// groups returns where the parts of an experiment are.
func (rc *Reconciler) groups(in plan.Input, experiment uint64) []plan.Group {
	var known []runs.Ref
	for _, sum := range rc.Catalog.Runs(experiment) {
		if !rc.Topo.Deleted(sum.Run) {
			known = append(known, sum.Run)
		}
	}
	var absent []string
	for _, p := range rc.Topo.Cluster.Peers() {
		if in.Machine(p.ID) == nil {
			absent = append(absent, p.ID)
		}
	}
	return plan.Groups(in, known, absent)
}

// learn stores the snapshots of ended runs that only other machines had, and ends the runs whose
// machine is gone. It reports whether that has changed anything, so that the plan is outdated.
func (rc *Reconciler) learn(ctx context.Context, in plan.Input, p plan.Plan) (learned bool, err error) {
	present, _ := rc.Topo.Machines()
	for run := range in.Runs {
		before := rc.Catalog.Summary(run)
		for _, s := range snapshot.Select(in.Snapshots, run, snapshot.Final, snapshot.Quiet, snapshot.Published) {
			wanted := s.Ended || (rc.Topo.Over(run) && slices.Contains(p.Current, s.ID()))
			if wanted && !slices.Contains(in.Machine(in.Self).Knows, s.ID()) {
				err = errors.Join(err, rc.Catalog.Put(s))
			}
		}
		// A machine that responds without the directory has lost its disk.
		m := in.Machine(run.Node)
		gone := in.Owner(run) == nil && (m != nil || !slices.Contains(present, run.Node))
		// The machine that has ended it may have had shorter tails, or none.
		extends := snapshot.Best(in.Snapshots, run, snapshot.Final).Adopted() && rc.Catalog.HasTails(run)
		if gone && rc.Topo.Over(run) && (extends || !rc.Catalog.Summary(run).Ended) {
			err = errors.Join(err, rc.adopt(ctx, run, in.Snapshots))
		}
		learned = learned || rc.Catalog.Summary(run) != before
	}
	return learned, err
}

// adopt lists what has arrived of a run, with its tails, in a final snapshot. That is not checked,
// so the real one replaces it if the machine returns.
func (rc *Reconciler) adopt(ctx context.Context, run runs.Ref, known []*snapshot.Snapshot) error {
	pins := rc.Catalog.Store.Pin()
	defer pins.Release()
	tails, err := rc.Catalog.StoreTails(ctx, run, pins)
	if err != nil {
		return err
	}
	s := snapshot.Best(known, run, snapshot.Quiet, snapshot.Loose).With(snapshot.Best(known, run, snapshot.Published).Entries...)
	if earlier := snapshot.Best(known, run, snapshot.Final); earlier.Adopted() {
		s = earlier
	}
	tails = slices.DeleteFunc(tails, func(tail store.Entry) bool {
		e, listed := s.Entry(tail.Path)
		return e.Content.Size > tail.Content.Size || (s.Ended && listed && e.Content.Size == tail.Content.Size)
	})
	if s.Ended && len(tails) == 0 {
		return nil
	}
	s = s.With(tails...)
	s.Rev++
	s.Ended = true
	s.At = cmp.Or(s.At, time.Now())
	s.Verdict = nil
	for _, tail := range tails {
		s.Rev += tail.Content.Size // the machine with the longest logs prevails
	}
	return rc.Catalog.Put(s)
}

// send carries out transfers. After a failure it skips the other transfers to that machine.
func (rc *Reconciler) send(ctx context.Context, scope catalog.Scope, sends []plan.Send) (failed error) {
	h, err := rc.Catalog.Load(scope)
	if err != nil {
		return err
	}
	skip := map[*plan.Machine]bool{}
	for _, job := range sends {
		if skip[job.To] {
			continue
		}
		var unread map[store.Content]bool
		job.Base = rc.Base(job.To.ID, job.Snapshot.Run)
		err := rc.Transport.Send(ctx, job.To.ID, func(s *transfer.Sender) (err error) {
			begun := time.Now()
			unread, err = s.Snapshot(ctx, h, job)
			if job.To.Room[plan.Essential] > 0 { // the plan already avoids a machine that says it is full
				rc.Topo.Failures.Note(ctx, job.To.ID, begun, err)
			}
			if err == nil && len(job.Contents) > len(unread) { // names alone may fit where content does not
				rc.Topo.Failures.Clear(job.To.ID)
			}
			return err
		})
		for _, c := range job.Contents {
			if unread[c] || errors.Is(err, store.ErrDamaged) {
				h.Recheck(ctx, c)
			}
		}
		if skip[job.To] = err != nil; err == nil {
			rc.Sent(job.To.ID, job.Snapshot)
		}
		if err == nil && len(unread) > 0 {
			err = runs.ErrChanged
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("copy attempt %s to node %s: %w", job.Snapshot.Run.Token, job.To.ID, err))
		}
	}
	return failed
}
