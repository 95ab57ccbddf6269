package supervisor

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// freezeLimit is how long a job may take to stand still before it is killed instead.
const freezeLimit = 2 * time.Second

// freezePause lies between two rounds.
const freezePause = 50 * time.Millisecond

// freezer makes a job stand still: its cgroup where the kernel can freeze one, and SIGSTOP for whatever is not in it. It
// goes in rounds, because a process may fork while the others are listed, and because one in the kernel stops late.
type freezer struct {
	group   *cgroup.Group
	root    int           // the processes below it are the job
	grouped bool          // the kernel froze the group
	stopped map[Proc]bool // by us; what the job has stopped itself is not ours to continue
	calm    int           // rounds in a row that found everything standing still
	limit   time.Time
	next    time.Duration // CLOCK_BOOTTIME of the next round
}

func newFreezer(group *cgroup.Group, root int, now time.Duration) *freezer {
	return &freezer{group: group, root: root, stopped: map[Proc]bool{}, limit: time.Now().Add(freezeLimit), next: now}
}

// round does what one look can do and says whether everything stands still. Two looks in a row must find it so: a child
// that was forked during the first one is not in its list.
func (f *freezer) round(now time.Duration) bool {
	f.next = now + freezePause
	grouped := map[int]bool{}
	still := true
	if f.group.Freeze(true) {
		f.grouped = true
		still = f.group.Frozen()
		for _, pid := range f.group.Processes() {
			grouped[pid] = true
		}
	}
	for _, s := range proc.Descendants(f.root) {
		if grouped[s.PID] || s.State == 'T' || s.State == 't' {
			continue
		}
		still = false
		if signalProc(s.ID, unix.SIGSTOP) == nil {
			f.stopped[s.ID] = true
		}
	}
	f.calm++
	if !still {
		f.calm = 0
	}
	return f.calm >= 2
}

// thaw lets everything go on that was stopped here.
func (f *freezer) thaw() error {
	var errs []error
	if f.grouped && !f.group.Freeze(false) {
		errs = append(errs, errors.New("the kernel did not thaw the cgroup"))
	}
	for p := range f.stopped {
		if err := signalProc(p, unix.SIGCONT); err != nil && !errors.Is(err, unix.ESRCH) { // it may have been killed meanwhile
			errs = append(errs, fmt.Errorf("continue process %d: %w", p.PID, err))
		}
	}
	return errors.Join(errs...)
}
