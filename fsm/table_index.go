package fsm

import (
	"slices"
	"time"
	"unique"

	"github.com/deveronica/cvlab/fsm/forecast"
)

// A plan reads a few fields of every queued or running experiment. Fetching thousands of large
// records scattered across memory would dominate its cost, so the indexes of the queue and of open
// attempts store copies of these fields.

// Workload is equal for experiments with the same user, project and program. It can be compared and
// looked up without reading these strings.
type Workload = unique.Handle[workload]

type workload struct {
	user, project, program string
	onCPU, interactive     bool
}

func workloadOf(e *Experiment, b *Batch) Workload {
	return unique.Make(workload{e.User, e.Project, b.Program, b.Spec.Device.Kind == DeviceCPU, b.Spec.Interactive})
}

// queueEntry is an experiment that has not ended. All fields are set only if it is pending.
type queueEntry struct {
	experiment *Experiment
	batch      *Batch

	workload  Workload
	batchID   uint64
	created   int64 // Unix time in seconds, plus the time that it has run, which is no waiting time
	timeLimit Duration
	slots     int32
	moved     Moved
	// distinct is set if the experiment's forecast may differ from its siblings', because it has
	// had an attempt or has its own options. ordinary is as in Queued.
	distinct, inSweep, ordinary bool
}

func newQueueEntry(e *Experiment, b *Batch) queueEntry {
	s := &b.Spec
	return queueEntry{
		experiment: e, batch: b, workload: workloadOf(e, b), batchID: b.ID, created: e.CreatedAt.Add(time.Duration(e.Served)).Unix(), timeLimit: s.TimeLimit,
		slots: int32(max(1, s.Device.Count) * max(1, s.Device.Nodes)), moved: e.Moved, distinct: e.Attempts > 0 || e.Edited(), inSweep: b.Count > 1,
		ordinary: s.Device.Kind != DeviceCPU && !e.Edited() && !s.DefersFiles() && e.Attempts+len(s.After)+len(s.AfterAny)+len(s.AfterFailure) == 0,
	}
}

func (f *tables) queueEntry(e *Experiment) queueEntry {
	if e.Status == Pending {
		// A corrupt snapshot may lack the batch and is rejected only at its end.
		if b := f.batches.get(e.Batch).For(e); b != nil {
			return newQueueEntry(e, b)
		}
	}
	return queueEntry{experiment: e}
}

// OpenPart describes the resources that an open attempt holds on one machine.
type OpenPart struct {
	Slot
	Attempt    *Attempt
	Batch      *Batch
	Experiment uint64
	// Ordinary is set if the attempt has started on a single machine, in an unshared and unreserved
	// slot, and has no part in time-slicing, and is not being preempted.
	Ordinary bool

	// Throttled is set if the batch has max_parallel.
	Throttled bool
	Workload  Workload

	startedAt nanotime
	// inventory points to the first GPU of the node's GPU list if that list contained all the
	// part's GPUs, and is nil otherwise.
	inventory *GPU
}

// Within reports whether all the part's GPUs are known to be in a node's current inventory. It
// returns false once the node has reported a new inventory.
func (p *OpenPart) Within(n *Node) bool { return len(n.GPUs) > 0 && p.inventory == &n.GPUs[0] }

func (f *tables) openPart(a *Attempt, node string) OpenPart {
	p := OpenPart{Slot: a.On(node).Slot, Attempt: a, Experiment: a.Experiment, startedAt: toNano(a.StartedAt)}
	p.Ordinary = a.State == AttemptStarted && len(a.Gang) == 0 && a.Share == 0 && a.Backfill == "" && a.Preempting.IsZero() && a.Pause == nil && !a.Borrowed && !a.Overtook
	if e := f.experiments.get(a.Experiment); e != nil { // see queueEntry
		p.Batch = f.batches.get(e.Batch).For(e)
		if p.Batch != nil {
			p.Workload = workloadOf(e, p.Batch)
			p.Throttled = p.Batch.Spec.MaxParallel > 0
		}
	}
	if n := f.nodes.get(node); n != nil && len(p.GPUs) > 0 {
		lacks := func(uuid string) bool {
			return !slices.ContainsFunc(n.GPUs, func(g GPU) bool { return g.UUID == uuid })
		}
		if !slices.ContainsFunc(p.GPUs, lacks) {
			p.inventory = &n.GPUs[0]
		}
	}
	return p
}

// Queued is a pending experiment with its submission and its run time forecast.
type Queued struct {
	*Experiment
	Submission *Batch
	Forecast   forecast.Forecast
	// These fields are copied from the experiment.
	ID, Batch uint64
	Priority  Priority
	Moved     Moved
	// Ordinary is set if the experiment requests GPUs, has had no attempt, and has neither
	// dependencies nor options of its own.
	Ordinary bool
	// Slots is the number of GPUs or CPU slots that the experiment needs simultaneously.
	Slots    int64
	Workload Workload
	// Created is the Unix time of the submission.
	Created int64

	// The experiment is ranked by length, relative to the seconds that it has waited.
	length time.Duration
	waited int64
}

// fill sets all fields except Forecast and length.
func (q *Queued) fill(at place, e *queueEntry, now time.Time) {
	q.Experiment = e.experiment
	q.Submission = e.batch
	q.ID = at.id
	q.Batch = e.batchID
	q.Priority = at.priority
	q.Moved = e.moved
	q.Ordinary = e.ordinary
	q.Slots = int64(e.slots)
	q.Workload = e.workload
	q.Created = e.created
	q.waited = max(0, now.Unix()-e.created)
}

func (f *Forecaster) queuedOf(e *Experiment, b *Batch, r *Ranker) Queued {
	p := f.rankedForecastOf(e, b)
	entry := newQueueEntry(e, b)
	q := Queued{Forecast: p.Forecast, length: r.queuedLength(&entry, p)}
	q.fill(placeOf(e), &entry, f.view.Time())
	return q
}

// Queued returns any experiment as it would appear in the queue.
func (v View) Queued(e *Experiment) *Queued {
	return new(v.Forecaster().queuedOf(e, v.Batch(e.Batch).For(e), v.Ranker()))
}
