package health

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// outsideReport is the short form of sched.OutsideUse.
type outsideReport struct {
	Accounts []string `json:"a"`
	Used     uint64   `json:"m,omitempty"` // MiB
	Left     int64    `json:"l,omitempty"` // seconds
	Guessed  bool     `json:"g,omitempty"`
}

func (o *outsideReport) use() *sched.OutsideUse {
	if o == nil {
		return nil
	}
	return &sched.OutsideUse{Accounts: o.Accounts, Memory: o.Used * mib, Left: time.Duration(o.Left) * time.Second, Guessed: o.Guessed}
}

// maxForeign is the maximum number of foreign processes reported per GPU. A few are enough to know
// whom to contact.
const maxForeign = 4

// describe adds the foreign use of the GPUs of r to their reports.
func (o *Outside) describe(r gpu.Reading, reports []GPUReport) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.update(r)
	for i, g := range r.GPUs {
		if w := o.gpus[g.UUID]; w != nil {
			w.describe(&reports[i], o.taken)
		}
	}
}

func (w *watchedGPU) describe(b *GPUReport, now time.Time) {
	accounts := slices.Collect(maps.Keys(w.computedAt))
	var left time.Duration
	for _, at := range w.computedAt {
		left = max(left, outsideGrace-now.Sub(at), time.Second)
	}
	for _, p := range w.sorted() {
		b.ForeignUsed += p.MemoryUsed / mib
		if p.active {
			accounts = append(accounts, p.User)
			left = 0
		}
		if len(b.Foreign) < maxForeign {
			b.Foreign = append(b.Foreign, processReport{
				PID: p.PID, User: p.User, Name: p.Name, Used: p.MemoryUsed / mib, Experiment: p.experiment,
				Harmless: !p.matters() && !b.Exclusive,
			})
		}
	}
	slices.Sort(accounts)
	if len(accounts) > 0 {
		b.Outside = &outsideReport{Accounts: slices.Compact(accounts), Used: w.peak / mib, Left: int64(left.Seconds()), Guessed: w.guessed}
	}
}

// exitLag is how long a program may take to exit after it has run out of GPU memory.
const exitLag = 30 * time.Second

// Crowding names a foreign process that was on one of the given GPUs when a run with the given
// start and end failed. It returns zero if there was none. r is a reading from after the end.
func (o *Outside) Crowding(r gpu.Reading, uuids []string, start, end time.Time) message.Message {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.update(r)
	for _, g := range r.GPUs {
		w := o.gpus[g.UUID]
		if w == nil || !slices.Contains(uuids, g.UUID) || w.largestAt.Before(start) || end.Sub(w.largestAt) > exitLag {
			continue
		}
		p := w.largest
		who := message.New("outside.process_of_unknown", "pid", p.PID)
		switch {
		case p.experiment != 0:
			who = message.New("outside.process_of_experiment", "experiment", p.experiment)
		case p.User != "":
			who = message.New("outside.process", "user", p.User, "pid", p.PID)
		}
		if p.MemoryUsed > 0 {
			who = message.New("outside.process_using", "process", who, "used", bytesize.Memory(p.MemoryUsed))
		}
		return message.New("outside.out_of_memory", "gpu", g.Index, "process", who)
	}
	return message.Message{}
}

// takeUsed returns the GPU time of each account since the last call.
func (o *Outside) takeUsed() (used []fsm.OutsideTime) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, account := range slices.Sorted(maps.Keys(o.used)) {
		if ms := o.used[account].Milliseconds(); ms > 0 {
			used = append(used, fsm.OutsideTime{Account: account, GPUTime: fsm.Millis(ms)})
		}
	}
	clear(o.used)
	return used
}

// OutsideUsage commits the GPU time that Outside has measured.
type OutsideUsage struct {
	Self    string // this node's ID
	Outside *Outside
	Commit  func(context.Context, fsm.Entry) (fsm.Result, error)
	Logger  *slog.Logger
}

// New use is reported soon. The interval then doubles, so that long use adds few log entries.
const (
	firstOutsideReport = 2 * time.Second
	outsideReportEvery = time.Minute
)

// Run reports until ctx is done.
func (u *OutsideUsage) Run(ctx context.Context) error {
	for wait := firstOutsideReport; ; {
		if backoff.Sleep(ctx, wait) != nil {
			return ctx.Err()
		}
		used := u.Outside.takeUsed()
		if len(used) == 0 {
			wait = firstOutsideReport
			continue
		}
		wait = min(2*wait, outsideReportEvery)
		u.commit(ctx, &fsm.ReportOutside{Node: u.Self, Used: used})
	}
}

// commit does not repeat a report that fails: it may have been applied, and would then count twice.
func (u *OutsideUsage) commit(ctx context.Context, c *fsm.ReportOutside) {
	ctx, cancel := context.WithTimeout(ctx, loadGap)
	defer cancel()
	if r, err := u.Commit(ctx, fsm.Entry{By: u.Self, At: time.Now().UTC(), Command: c}); err != nil || r.Refused() {
		u.Logger.DebugContext(ctx, "could not commit GPU time outside the queue", "error", err, "why", r.Message)
	}
}
