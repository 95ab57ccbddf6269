package supervisor

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/lib/shells"
)

// process holds the facts about one of the job's processes that determine whether it gets a signal.
type process struct {
	proc.Stat
	caught  proc.Signals // signals that it has a handler for
	immune  proc.Signals // signals that are caught, ignored or blocked
	gpu     bool         // it has initialized a GPU
	large   bool         // it has allocated more memory than a shell utility does
	waiting bool         // it is waiting for a child to exit
	worker  bool         // a Python multiprocessing worker of its parent
}

// tree is a snapshot of the job's processes below the supervisor.
type tree struct {
	root     int
	children map[int][]*process
}

// inspect returns the tree of the given processes, with all the information needed to choose signal
// recipients.
func inspect(root int, processes []proc.Stat) tree {
	var all []process
	for _, s := range processes {
		p := process{Stat: s, gpu: onGPU(s.PID), worker: slices.Contains(s.Dir().Args(), "--multiprocessing-fork")}
		p.caught, p.immune = handlers(s.PID)
		p.waiting = s.Dir().Read("wchan") == "do_wait"
		p.large = s.Dir().Numbers("status")["VmData"] > utilityKiB<<10
		all = append(all, p)
	}
	return newTree(root, all)
}

func newTree(root int, all []process) tree {
	t := tree{root: root, children: map[int][]*process{}}
	for i := range all {
		t.children[all[i].Parent] = append(t.children[all[i].Parent], &all[i])
	}
	return t
}

// below lists all descendants of a process.
func (t tree) below(pid int) []*process {
	list := append([]*process(nil), t.children[pid]...)
	for i := 0; i < len(list); i++ {
		list = append(list, t.children[list[i].PID]...)
	}
	return list
}

// waitFor returns the processes that should receive a request signal: the topmost ones that have a
// handler for it and will not forward it to a process that would die of it. SIGUSR1 terminates a
// process by default, and launchers ("uv run", sudo, docker, mpirun) forward all signals to a
// program that may have no handler. A handler's behavior cannot be inspected, so a process with
// descendants that would die must visibly do the work itself. When in doubt, no process is
// signaled: a missed checkpoint costs minutes, but a stray signal kills the training.
func (t tree) waitFor(sig unix.Signal) []*process { return t.ask(t.root, nil, sig) }

func (t tree) ask(pid int, parent *process, sig unix.Signal) (found []*process) {
	for _, p := range t.children[pid] {
		switch below := t.below(p.PID); {
		case p.forkedBy(parent) && parent.caught.Has(sig):
			// Skip a data loader that inherited the handler.
		case p.caught.Has(sig) && !p.diesInOrder() && !p.startsElsewhere():
			if atRisk := killedBy(below, sig); len(atRisk) == 0 || p.answersFor(atRisk) {
				found = append(found, p)
				if !t.startedRanks(p) {
					continue
				}
			}
		case p.doesTheWorkOf(below) && !t.startedRanks(p): // its helpers may have handlers but save nothing
			continue
		}
		found = append(found, t.ask(p.PID, p, sig)...)
	}
	return found
}

// endFirst returns the processes to signal first when the job must stop, because they may save
// something then: the topmost ones with their own SIGTERM handler. Data loaders and the rest of a
// pipeline must outlive them. A launcher that waits for such a process is skipped, since it may
// signal other processes too. Shells above such a process would run their next command when it
// exits, so they are returned in hold, to be suspended. If first is empty, all processes may be
// signaled together.
func (t tree) endFirst() (first, hold []*process) { return t.saving(t.root, nil) }

func (t tree) saving(pid int, parent *process) (first, hold []*process) {
	for _, p := range t.children[pid] {
		parentCatches := parent != nil && parent.caught.Has(unix.SIGTERM)
		if parentCatches && (p.forkedBy(parent) || (p.worker && !p.isRank(parent))) {
			continue // PyTorch's data loaders also have a handler
		}
		below := t.below(p.PID)
		inner, held := t.saving(p.PID, p)
		switch {
		case p.isShell() && len(inner) > 0:
			hold = append(append(hold, p), held...)
		case p.isShell():
		case t.startedRanks(p) && len(inner) > 0:
			hold = append(hold, held...)
			// It may be rank 0 itself. Launchers also handle SIGHUP.
			if p.caught.Has(unix.SIGTERM) && !p.caught.Has(unix.SIGHUP) {
				inner = append(inner, p)
			}
		case p.caught.Has(unix.SIGTERM) && (len(inner) == 0 || !p.onlyLaunched(below)):
			inner = []*process{p}
		case !p.caught.Has(unix.SIGTERM) && p.doesTheWorkOf(below):
			inner = nil // it exits immediately; its children are part of it
		default:
			hold = append(hold, held...)
		}
		first = append(first, inner...)
	}
	return first, hold
}

// startedRanks reports whether a process that has the GPU open has started other programs that have
// it open too. Asking whether CUDA is available opens it, so the process may be a mere launcher.
func (t tree) startedRanks(p *process) bool {
	return p.gpu && slices.ContainsFunc(t.below(p.PID), func(q *process) bool { return q.isRank(p) })
}

// isRank reports whether a descendant of parent may train on a GPU by itself. PyTorch's data
// loaders handle SIGBUS, as faulthandler does, but not SIGABRT.
func (p *process) isRank(parent *process) bool {
	loadsData := p.caught.Has(unix.SIGBUS) && !p.caught.Has(unix.SIGABRT)
	return p.gpu && !p.forkedBy(parent) && !loadsData
}

// forkedBy reports whether a process was forked from its parent without a later exec.
func (p *process) forkedBy(parent *process) bool {
	return parent != nil && p.Stack != 0 && p.SameImage(parent.Stat)
}

func killedBy(all []*process, sig unix.Signal) (some []*process) {
	for _, p := range all {
		if !p.immune.Has(sig) {
			some = append(some, p)
		}
	}
	return some
}

// diesInOrder reports whether the handler is a shell's built-in one, which terminates it. bash
// catches all fatal signals as soon as a script sets an EXIT trap.
func (p *process) diesInOrder() bool { return p.isShell() && p.caught.Has(unix.SIGXCPU) }

func (p *process) isShell() bool { return shells.Is(p.Name) }

// startsElsewhere reports whether a launcher forwards signals to programs that are not its
// descendants, because they run in a container or on other machines.
func (p *process) startsElsewhere() bool {
	switch p.Name {
	case "docker", "podman", "nerdctl", "srun", "mpirun", "mpiexec", "mpiexec.hydra", "orterun", "prterun":
		return true
	}
	return false
}

// second is one second of CPU time, in clock ticks.
const second = 100

// utilityKiB separates the data size of sleep, tee or tail (about 200 KiB) from that of a Python
// interpreter that has imported nothing (over 3 MiB). Unlike the resident size, the data size is
// exact and does not depend on swapping.
const utilityKiB = 2048

// answersFor reports whether a process with a SIGUSR1 handler is the training itself, rather than a
// launcher of the processes that would die of the signal.
func (p *process) answersFor(atRisk []*process) bool {
	gpu, busiest := load(atRisk)
	switch {
	case p.gpu:
		return true
	case gpu, p.caught.Has(unix.SIGUSR1) && p.caught.Has(unix.SIGUSR2):
		// Only launchers handle every signal.
		return false
	case p.isShell():
		// A trap is safe only above utilities such as sleep. CPU time alone does not distinguish
		// them from a training that has just started or is waiting for its data.
		mayTrain := func(q *process) bool { return q.large && !q.isShell() }
		return busiest <= p.Ticks && !slices.ContainsFunc(atRisk, mayTrain)
	}
	return !p.waiting && p.Ticks > 4*busiest+second
}

// doesTheWorkOf reports whether a process certainly does the work itself, and the others only
// assist it.
func (p *process) doesTheWorkOf(others []*process) bool {
	gpu, busiest := load(others)
	isBusiest := !p.waiting && !p.isShell() && p.Ticks > 2*busiest+second
	return p.gpu || (!gpu && isBusiest)
}

// onlyLaunched reports whether a process certainly leaves the work to the others.
func (p *process) onlyLaunched(others []*process) bool {
	gpu, busiest := load(others)
	return !p.gpu && (gpu || p.waiting || busiest > 3*p.Ticks+second)
}

// load reports whether any of the processes computes on a GPU, and how much CPU time the busiest
// one used.
func load(all []*process) (gpu bool, busiest uint64) {
	for _, p := range all {
		gpu = gpu || p.gpu
		busiest = max(busiest, p.Ticks)
	}
	return gpu, busiest
}

// handlers returns the signals that a process has a handler for, and those that would not kill it.
func handlers(pid int) (caught, immune proc.Signals) {
	status := proc.Of(pid).Status()
	caught, blocked := status.Signals("SigCgt"), status.Signals("SigBlk")
	if blocked.Has(unix.SIGSEGV) && blocked.Has(unix.SIGABRT) {
		blocked = 0 // a shell briefly blocks all to start a command
	}
	return caught, caught | status.Signals("SigIgn") | blocked
}

// onGPU reports whether a process has a compute device open: NVIDIA's unified memory or AMD's
// compute driver. Tools that only monitor a GPU do not open these.
func onGPU(pid int) bool {
	return slices.ContainsFunc(proc.Of(pid).Files(), func(f proc.File) bool { return f.Target == "/dev/nvidia-uvm" || f.Target == "/dev/kfd" })
}
