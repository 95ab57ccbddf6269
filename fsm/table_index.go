package fsm

import (
	"slices"
	"time"
	"unique"
)

// A plan reads a few fields of every experiment that waits or runs. Fetching thousands of large records from all over the memory would take
// most of its time, so the indexes of the queue and of open attempts have these fields at hand.

// Workload is equal for experiments of one person, project and program. It is compared and looked up without reading these texts.
type Workload = unique.Handle[workload]

type workload struct {
	user, project, program string
	onCPU, interactive     bool
}

func workloadOf(e *Experiment, b *Batch) Workload {
	return unique.Make(workload{e.User, e.Project, b.Program, b.Spec.Device.Kind == DeviceCPU, b.Spec.Interactive})
}

// queueEntry is an experiment that has not ended. Only of a pending one are all fields set.
type queueEntry struct {
	experiment *Experiment
	batch      *Batch

	workload  Workload
	batchID   uint64
	created   int64 // seconds since 1970
	timeLimit Duration
	slots     int32
	moved     Moved
	// tried says that it has had an attempt, and ordinary is as in Queued.
	tried, inSweep, ordinary bool
}

func newQueueEntry(e *Experiment, b *Batch) queueEntry {
	s := &b.Spec
	return queueEntry{
		experiment: e, batch: b, workload: workloadOf(e, b), batchID: b.ID, created: e.CreatedAt.Unix(), timeLimit: s.TimeLimit,
		slots: int32(max(1, s.Device.Count) * max(1, s.Device.Nodes)), moved: e.Moved, tried: e.Attempts > 0, inSweep: b.Count > 1,
		ordinary: s.Device.Kind != DeviceCPU && e.Attempts+len(s.After)+len(s.AfterAny)+len(s.AfterFailure) == 0,
	}
}

func (f *tables) queueEntry(e *Experiment) queueEntry {
	if e.Status == Pending {
		if b := f.batches.get(e.Batch); b != nil { // a damaged snapshot may lack the batch, and is refused only at its end
			return newQueueEntry(e, b)
		}
	}
	return queueEntry{experiment: e}
}

// OpenPart is what an open attempt holds on one machine.
type OpenPart struct {
	Slot
	Attempt    *Attempt
	Batch      *Batch
	Experiment uint64
	// Ordinary says that it has started on one machine, with a slot of its own that was kept for nobody, and is not being preempted.
	Ordinary bool

	// Throttled says that its batch has max_parallel.
	Throttled bool
	Workload  Workload

	startedAt nanotime
	// inventory is the first GPU of the node's list in which all of its GPUs were found, else nil.
	inventory *GPU
}

// Within says whether all its GPUs are known to be among those that a node has now. It says no after the node has told another inventory.
func (p *OpenPart) Within(n *Node) bool { return len(n.GPUs) > 0 && p.inventory == &n.GPUs[0] }

func (f *tables) openPart(a *Attempt, node string) OpenPart {
	p := OpenPart{Slot: a.On(node).Slot, Attempt: a, Experiment: a.Experiment, startedAt: toNano(a.StartedAt)}
	p.Ordinary = a.State == AttemptStarted && len(a.Gang) == 0 && a.Share == 0 && a.Backfill == "" && a.Preempting.IsZero()
	if e := f.experiments.get(a.Experiment); e != nil { // see queueEntry
		if p.Batch = f.batches.get(e.Batch); p.Batch != nil {
			p.Workload, p.Throttled = workloadOf(e, p.Batch), p.Batch.Spec.MaxParallel > 0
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

// Queued is a waiting experiment with its submission, and how long it will run.
type Queued struct {
	*Experiment
	Submission *Batch
	Forecast   Forecast
	// These are the experiment's.
	ID, Batch uint64
	Priority  Priority
	Moved     Moved
	// Ordinary says that it asks for GPUs, has had no attempt, and depends on no other experiment.
	Ordinary bool
	// Slots is how many GPUs or CPU slots it needs at once.
	Slots    int64
	Workload Workload

	waited int64 // seconds
}

// fill sets all but the forecast.
func (q *Queued) fill(at place, e *queueEntry, now time.Time) {
	q.Experiment, q.Submission, q.ID, q.Batch, q.Priority, q.Moved = e.experiment, e.batch, at.id, e.batchID, at.priority, e.moved
	q.Ordinary, q.Slots, q.Workload, q.waited = e.ordinary, int64(e.slots), e.workload, max(0, now.Unix()-e.created)
}

func (f *Forecaster) queuedOf(e *Experiment, b *Batch) Queued {
	q := Queued{Forecast: f.Waiting(e, b)}
	q.fill(placeOf(e), new(newQueueEntry(e, b)), f.view.Time())
	return q
}

// Queued gives any experiment as it would stand in the queue.
func (v View) Queued(e *Experiment) *Queued { return new(v.Forecaster().queuedOf(e, v.Batch(e.Batch))) }
