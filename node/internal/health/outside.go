package health

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

const (
	// outsideGrace is how long a GPU counts as in use after a process outside the queue last
	// computed on it. It covers the pause between two debugging runs.
	outsideGrace = 10 * time.Minute
	// loadLag is how long a GPU's utilization may still show a run that has ended.
	loadLag = 5 * time.Second
	// busyLoad is the utilization of a GPU, in percent, that a desktop does not explain.
	busyLoad = 10
	// smallProcess is the memory below which a process has little more than a CUDA context.
	smallProcess = 1 << 30
)

// Outside watches the processes that use this machine's GPUs without having been assigned them. It
// only observes, and never signals a process. Its methods are safe for concurrent use.
type Outside struct {
	// Open returns this machine's open attempts, with their GPUs here.
	Open   func() []*fsm.Attempt
	Owners func() Owners

	mu    sync.Mutex
	taken time.Time // of the latest reading
	gpus  map[string]*watchedGPU
	used  map[string]time.Duration // GPU time by account that has not been reported
}

// watchedGPU is what is known about the foreign use of one GPU.
type watchedGPU struct {
	// own and foreign hold the processes of the latest reading, by PID.
	own     map[int]bool
	foreign map[int]*foreignProcess
	heldAt  time.Time
	// computedAt has the accounts that have computed within outsideGrace, and peak the most memory
	// that they used together.
	computedAt map[string]time.Time
	peak       uint64
	// guessed is set if the latest computation could have been that of another process.
	guessed bool
	// largest is the largest foreign process that mattered when one was last seen, at largestAt.
	largest   foreignProcess
	largestAt time.Time
}

// foreignProcess is a process that belongs to no holder of its GPU.
type foreignProcess struct {
	gpu.Process
	experiment uint64 // set if it belongs to an experiment that was assigned other GPUs
	small      bool
	// active is set if it has computed within outsideGrace, most recently at computedAt.
	active     bool
	computedAt time.Time
	// idleWith is its memory when it was last observed to be idle; wasIdle is set if it ever was.
	idleWith uint64
	wasIdle  bool
}

// matters reports whether the process is more than a desktop or a small idle one.
func (p *foreignProcess) matters() bool { return p.active || !p.small }

// update takes in a reading, unless it is no newer than the last one. o.mu must be held.
func (o *Outside) update(r gpu.Reading) {
	if o.gpus == nil {
		o.gpus = map[string]*watchedGPU{}
		o.used = map[string]time.Duration{}
	} else if !r.Taken.After(o.taken) {
		return
	}
	passed := r.Taken.Sub(o.taken)
	if passed > loadGap {
		passed = 0
	}
	o.taken = r.Taken
	open := o.Open()
	owners := sync.OnceValue(o.Owners)
	for _, g := range r.GPUs {
		w := o.gpus[g.UUID]
		if w == nil {
			w = &watchedGPU{computedAt: map[string]time.Time{}}
			o.gpus[g.UUID] = w
		}
		var holders []fsm.Token
		for _, a := range open {
			if slices.Contains(a.GPUs, g.UUID) {
				holders = append(holders, a.Token)
				w.heldAt = r.Taken
			}
		}
		w.classify(g, holders, owners, r.Taken)
		if g.State != gpu.OK { // its figures are stale, or it is not the queue's
			continue
		}
		w.measure(g, r.Taken)
		accounts := w.remember(r.Taken)
		for _, account := range accounts {
			o.used[account] += passed / time.Duration(len(accounts))
		}
	}
}

// held reports whether a run holds the GPU, or may still show in its figures.
func (w *watchedGPU) held(now time.Time) bool { return now.Sub(w.heldAt) < loadLag }

// classify separates the processes of a GPU's holders from the foreign ones.
func (w *watchedGPU) classify(g gpu.GPU, holders []fsm.Token, owners func() Owners, now time.Time) {
	own := map[int]bool{}
	foreign := map[int]*foreignProcess{}
	for _, p := range g.Processes {
		if w.own[p.PID] && w.held(now) {
			own[p.PID] = true
			continue
		}
		known := w.foreign[p.PID]
		switch token, visible := owners().of(p.PID); {
		case slices.Contains(holders, token):
			own[p.PID] = true
		case visible, known != nil, p.Simulated, p.Name == "" && len(holders) == 0:
			f := cmp.Or(known, &foreignProcess{})
			f.Process = p
			if visible {
				f.experiment = ExperimentOf(p.PID)
			}
			f.small = cmp.Or(p.MemoryUsed, g.MemoryUsed) < smallProcess
			foreign[p.PID] = f
		default:
			// It has exited, or it appeared under a run and the node cannot see it, as from a
			// container.
			own[p.PID] = true
		}
	}
	if len(holders) > 0 && len(own) == 0 {
		// A container that a run starts itself descends from its runtime's daemon.
		maps.DeleteFunc(foreign, func(pid int, _ *foreignProcess) bool { return w.foreign[pid] == nil && inContainer(pid) })
	}
	w.own = own
	w.foreign = foreign
}

// measure determines which foreign processes compute. Without the driver's figures for each
// process, it infers that from the utilization of the whole GPU.
func (w *watchedGPU) measure(g gpu.GPU, now time.Time) {
	busy := g.LoadUnknown || g.Utilization > busyLoad
	ambiguous := g.LoadUnknown || w.held(now)
	large := false
	for _, p := range w.foreign {
		large = large || !p.small
	}
	for _, p := range w.foreign {
		var computes bool
		switch {
		case g.ProcessLoads:
			computes = p.Utilization > fsm.IdleLoad
		case !busy:
		case ambiguous: // the load may be a run's, so a process stays idle until its memory changes
			computes = !p.small && (!p.wasIdle || p.MemoryUsed != p.idleWith)
		default:
			computes = !p.small || !large
		}
		if computes && (!p.small || !isDesktop(p.Name)) {
			p.computedAt = now
			p.wasIdle = false
			w.guessed = !g.ProcessLoads && (ambiguous || len(w.foreign) > 1)
		} else {
			p.idleWith = p.MemoryUsed
			p.wasIdle = true
		}
		p.active = !p.computedAt.IsZero() && now.Sub(p.computedAt) < outsideGrace
	}
}

// isDesktop reports whether a process name, as the kernel truncates it, is that of a display
// server. Drivers list some of them as compute processes.
func isDesktop(name string) bool {
	return slices.Contains([]string{
		"Xorg", "Xwayland", "gnome-shell", "gnome-remote-de", "kwin_wayland", "kwin_x11", "plasmashell",
	}, name)
}

// remember records what must outlast the processes, and returns the accounts that are using the GPU
// outside the queue now.
func (w *watchedGPU) remember(now time.Time) (accounts []string) {
	maps.DeleteFunc(w.computedAt, func(_ string, at time.Time) bool { return now.Sub(at) >= outsideGrace })
	if len(w.computedAt) == 0 {
		w.peak = 0
	}
	var memory uint64
	processes := w.sorted()
	for _, p := range processes {
		if !p.active || p.experiment != 0 {
			continue
		}
		memory += p.MemoryUsed
		if p.computedAt.After(w.computedAt[p.User]) {
			w.computedAt[p.User] = p.computedAt
		}
		if !slices.Contains(accounts, p.User) {
			accounts = append(accounts, p.User)
		}
	}
	w.peak = max(w.peak, memory)
	if len(processes) > 0 && processes[0].matters() {
		w.largest = *processes[0]
		w.largestAt = now
	}
	return accounts
}

// sorted returns the foreign processes: those that matter first, then by memory.
func (w *watchedGPU) sorted() []*foreignProcess {
	return slices.SortedFunc(maps.Values(w.foreign), func(a, b *foreignProcess) int {
		if a.matters() != b.matters() {
			if a.matters() {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(b.MemoryUsed, a.MemoryUsed), cmp.Compare(a.PID, b.PID))
	})
}
