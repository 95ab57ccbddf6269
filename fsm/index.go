package fsm

import "time"

// A plan reads a few fields of every experiment that waits or runs. Fetching thousands of large records from all over the memory would take
// most of its time, so the indexes of the queue and of open attempts have these fields at hand.

// queueEntry is an experiment that has not ended.
type queueEntry struct {
	experiment *Experiment
	batch      *Batch
	// untouched says that it has had no attempt and was not moved. Such experiments of one batch and priority differ only in their numbers.
	untouched bool
}

// OpenPart is what an open attempt holds on one machine.
type OpenPart struct {
	Slot
	Attempt    *Attempt
	Batch      *Batch
	Experiment uint64
	// Ordinary says that it has started on one machine, with a slot of its own that was kept for nobody, and is not being preempted.
	Ordinary bool

	user, project string
	startedAt     time.Time
}

func (f *tables) openPart(a *Attempt, node string) OpenPart {
	p := OpenPart{Slot: a.On(node).Slot, Attempt: a, Experiment: a.Experiment, startedAt: a.StartedAt}
	p.Ordinary = a.State == AttemptStarted && len(a.Gang) == 0 && a.Share == 0 && a.Backfill == "" && a.Preempting.IsZero()
	if e := f.experiments.get(a.Experiment); e != nil { // a damaged snapshot may lack it, and is refused only at its end
		p.Batch, p.user, p.project = f.batches.get(e.Batch), e.User, e.Project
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
	Slots int64

	user, project string
	waited        int64 // seconds
}

// fill copies the fields of the experiment and its submission.
func (q *Queued) fill(now time.Time) {
	e, s := q.Experiment, &q.Submission.Spec
	q.ID, q.Batch, q.Priority, q.Moved, q.user, q.project = e.ID, e.Batch, e.Priority, e.Moved, e.User, e.Project
	q.Slots, q.waited = int64(max(1, s.Device.Count)*max(1, s.Device.Nodes)), max(0, now.Unix()-e.CreatedAt.Unix())
	q.Ordinary = s.Device.Kind != DeviceCPU && e.Attempts+len(s.After)+len(s.AfterAny)+len(s.AfterFailure) == 0
}

// Queued gives any experiment as it would stand in the queue.
func (v View) Queued(e *Experiment) *Queued {
	q := &Queued{Experiment: e, Submission: v.Batch(e.Batch)}
	q.fill(v.Time())
	q.Forecast = v.Forecaster().Waiting(e, q.Submission)
	return q
}
