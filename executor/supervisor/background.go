package supervisor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
)

// These limits apply to processes that outlive the main process. Some do real work: "nohup python
// train.py &", "&>" in a plain sh, or the children of launchers that exit early. Others are servers
// and monitors that were never stopped. Work is never interrupted, and helpers must not hold a GPU
// forever.
const (
	// idleLimit is how long a run continues after all of its processes have gone idle.
	idleLimit = time.Minute
	// firstLook is the delay before leftover processes are first checked. A "tee" at the end of a
	// pipeline exits sooner.
	firstLook = time.Second
	// nextLook is the interval between checks. Each check reads a few files per process.
	nextLook = 10 * time.Second
	// busyShare is the fraction of a core that an idle server or monitor stays below.
	busyShare = 0.05
)

// leftover is a process that outlives the main process.
type leftover struct {
	Proc
	name      string
	state     byte
	total     uint64        // CPU ticks (100/s), including exited children
	written   uint64        // bytes, including exited children
	startedAt time.Duration // on CLOCK_BOOTTIME
	gpu       bool
	serves    bool // it listens for connections
	pause     bool // see isPause
	contained bool // it is in a container that the script has started
	opaque    bool // it waits for a container whose work cannot be seen
}

// mainRun summarizes the main process, including the children that it waited for.
type mainRun struct {
	failed bool
	ended  time.Duration // on CLOCK_BOOTTIME
	lived  time.Duration
	used   time.Duration // CPU time
}

// background monitors the processes that outlive the main process. It does not read the clock or
// /proc itself.
type background struct {
	main   mainRun
	limit  time.Duration // see idleLimit
	before map[Proc]leftover
	at     time.Time // time of the previous check
	worked time.Time // when a process last did work
}

// newBackground starts monitoring with the processes that remain when the main process exits.
func newBackground(main mainRun, left []leftover, now time.Time) *background {
	b := &background{main: main, limit: idleLimit, worked: now}
	if short, err := time.ParseDuration(os.Getenv(idleVar)); err == nil {
		b.limit = short
	}
	b.remember(left, now)
	return b
}

func (b *background) remember(left []leftover, now time.Time) {
	b.before = make(map[Proc]leftover, len(left))
	b.at = now
	for _, p := range left {
		b.before[p.Proc] = p
	}
}

// over records another sample and reports whether the leftover processes may be stopped.
func (b *background) over(left []leftover, now time.Time) bool {
	working, wrote := b.working(left, now)
	if working && (wrote || !b.main.failed) {
		b.worked = now
	}
	b.remember(left, now)
	return onlyPauses(left) || (b.main.failed && !working) || now.Sub(b.worked) >= b.limit
}

// onlyPauses reports whether nothing but Podman's pause processes remains.
func onlyPauses(left []leftover) bool {
	return len(left) > 0 && !slices.ContainsFunc(left, func(p leftover) bool { return !p.pause })
}

// isPause reports whether a process only holds rootless Podman's user namespace. A command that
// calls Podman itself may leave one behind. Podman starts another when it needs one.
func isPause(s proc.Stat) bool {
	return s.Name == "podman pause" || (s.Name == "catatonit" && slices.Contains(s.Dir().Args(), "-P"))
}

// pause returns the delay until the next check.
func (b *background) pause() time.Duration { return min(nextLook, b.limit/4) }

// working reports whether any process has done work since the previous check, and whether such a
// process has written anything.
func (b *background) working(left []leftover, now time.Time) (working, wrote bool) {
	for _, p := range left {
		old := b.before[p.Proc] // zero for a new process, so all its work counts
		computed := p.total - min(old.total, p.total)
		written := p.written > old.written
		busy := float64(computed) >= busyShare*second*now.Sub(b.at).Seconds() && computed > 0
		trickles := computed > 0 || written
		switch {
		case busy, p.state == 'D', p.gpu && !p.serves, p.opaque && !b.main.failed:
		case b.main.failed || p.serves || b.accompanied(p) || !trickles:
			continue
		}
		working = true
		wrote = wrote || written
	}
	return working, wrote
}

// accompanied reports whether a process existed for most of a run in which others did the work.
// Such a process is a background monitor, which would write an occasional line forever.
func (b *background) accompanied(p leftover) bool {
	return b.helped(p) && p.startedAt <= b.main.ended-b.main.lived/2
}

// helped reports whether a process used little CPU time compared with a main process that did real
// work.
func (b *background) helped(p leftover) bool {
	used := uint64(b.main.used.Seconds() * second)
	return used >= second/2 && p.total <= used/4
}

// unfinished reports whether stopping now could interrupt work: a process is working, or one that
// is not a helper is only temporarily idle.
func (b *background) unfinished(left []leftover, now time.Time) bool {
	working, _ := b.working(left, now)
	return working || slices.ContainsFunc(left, func(p leftover) bool {
		isHelper := b.helped(p)
		if p.contained { // the main process may have spent its CPU time on starting the container
			isHelper = b.accompanied(p)
		}
		return !p.serves && !p.pause && !isHelper
	})
}

// idled returns the message that names the processes stopped for being idle.
func idled(left []leftover) message.Message {
	const most = 4
	var named []string
	for _, p := range left[:min(most, len(left))] {
		named = append(named, fmt.Sprintf("%s (%d)", p.name, p.PID))
	}
	if more := len(left) - most; more > 0 {
		return message.New("job.left_idle_more", "processes", named, "more", more)
	}
	return message.New("job.left_idle", "processes", named)
}

// leftBehind inspects the job's remaining processes.
func (j *job) leftBehind() []leftover {
	if !hasChildren() {
		return nil
	}
	listening := map[string]bool{}
	for _, l := range append(proc.Self.TCPListeners(), proc.Self.UnixListeners()...) {
		listening[l.Target] = true
	}
	inside := j.containers.processes()
	for _, s := range inside { // a container has a network of its own
		for _, l := range s.Dir().TCPListeners() {
			listening[l.Target] = true
		}
	}
	var all []leftover
	own := j.own()
	for i, s := range slices.Concat(own, inside) {
		all = append(all, leftover{
			Proc: s.ID, name: called(s), state: s.State, total: s.TotalTicks, written: written(s.PID),
			startedAt: time.Duration(s.Start) * time.Second / second, gpu: onGPU(s.PID), serves: holdsSocket(s.PID, listening),
			pause: isPause(s), contained: i >= len(own), opaque: isDockerClient(s) && len(inside) == 0,
		})
	}
	return all
}

// hasChildren reports whether this process has children. The check is cheap, whereas scanning all
// of the machine's processes takes as long as a short job.
func hasChildren() bool {
	err := unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return !errors.Is(err, unix.ECHILD)
}

// called returns a process's display name: its program, and the script or module that it runs.
func called(s proc.Stat) string {
	words := s.Dir().Args()
	if len(words) == 0 || words[0] == "" {
		return s.Name
	}
	name := filepath.Base(words[0])
	for i, w := range words[1:] {
		if w == "-m" && i+2 < len(words) {
			name += " -m " + words[i+2]
			break
		}
		if !strings.HasPrefix(w, "-") && strings.ContainsAny(w, "./") {
			name += " " + filepath.Base(w)
			break
		}
	}
	const longest = 40
	return strings.ToValidUTF8(name[:min(longest, len(name))], "")
}

// written returns how many bytes a process and its exited children have written to any destination,
// or 0 if the kernel does not count them.
func written(pid int) uint64 {
	return uint64(proc.Of(pid).Numbers("io")["wchar"])
}

func holdsSocket(pid int, listening map[string]bool) bool {
	return slices.ContainsFunc(proc.Of(pid).Files(), func(f proc.File) bool { return listening[f.Target] })
}
