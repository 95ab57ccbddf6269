package supervisor

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/internal/mounts"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// launchWord is the argument of Command that selects container.Launch.
const launchWord = "--launch-container"

// launcherOf returns the record of the process that starts a job: the job's own, or the launcher
// of its container.
func launcherOf(rec Record) Record {
	if plan := rec.Container; plan != nil {
		rec.Argv = slices.Concat([]string{cmp.Or(plan.Launcher, proc.Executable), "supervise", launchWord}, rec.Argv)
		rec.Dir = mounts.Outside(rec.Mounts, rec.Dir) // it may exist only in the container
		rec.Env = slices.Concat(rec.Env, []string{plan.Variable()})
	}
	return rec
}

// contained returns the processes in the job's container, as if they were the supervisor's own. The
// runtime's processes are left out, because each of them would forward a signal once more. The
// result is empty until the container has started, and if its processes are not visible from here.
func (j *job) contained() []proc.Stat {
	if slices.Contains(j.main.Dir().Args(), launchWord) {
		return nil
	}
	all := proc.Descendants(os.Getpid())
	if j.rec.Container.Runtime.Kind == container.Docker { // its processes descend from its daemon
		all = append(all, markedElsewhere(all, Mark(j.rec.Nonce))...)
	}
	all, _ = j.split(all)
	return withoutRuntime(os.Getpid(), all)
}

// markedElsewhere returns the processes other than own that carry a mark, each followed by its
// descendants.
func markedElsewhere(own []proc.Stat, mark string) (found []proc.Stat) {
	seen := map[int]bool{}
	for _, s := range own {
		seen[s.PID] = true
	}
	for _, s := range proc.All() {
		if seen[s.PID] || !hasEnv(s.PID, markVar+"="+mark) {
			continue
		}
		for _, p := range append([]proc.Stat{s}, proc.Descendants(s.PID)...) {
			if !seen[p.PID] {
				seen[p.PID] = true
				found = append(found, p)
			}
		}
	}
	return found
}

// withoutRuntime removes a container runtime's processes, and makes root the parent of those that
// have no other.
func withoutRuntime(root int, all []proc.Stat) []proc.Stat {
	all = slices.DeleteFunc(all, func(s proc.Stat) bool { return container.IsRuntimeProcess(s.Name) })
	kept := map[int]bool{}
	for _, s := range all {
		kept[s.PID] = true
	}
	for i := range all {
		if !kept[all[i].Parent] {
			all[i].Parent = root
		}
	}
	return all
}

// programs returns the processes that run the job's command.
func (j *job) programs() []proc.Stat {
	if j.rec.Container != nil {
		return j.contained()
	}
	if inside := j.containers.processes(); len(inside) > 0 {
		return withoutRuntime(os.Getpid(), append(j.own(), inside...))
	}
	return j.own()
}

// look returns the tree from which the recipients of a signal are chosen.
func (j *job) look() tree { return inspect(os.Getpid(), j.programs()) }

// terminate sends SIGTERM to all programs. If there are none, such as during the download of an
// image, it signals the runtime.
func (j *job) terminate() {
	programs := j.programs()
	if len(programs) == 0 {
		programs = j.own()
	}
	for _, s := range toTerminate(programs) {
		j.tellToEnd(s.ID)
	}
}

// tellToEnd sends SIGTERM. The kernel drops that for the first process of a container unless it has
// a handler, so such a process gets SIGKILL, which ends it as the default action would.
func (j *job) tellToEnd(p Proc) {
	pids := strings.Fields(p.Dir().Status().Field("NSpid"))
	if _, immune := handlers(p.PID); len(pids) > 1 && pids[len(pids)-1] == "1" && !immune.Has(unix.SIGTERM) {
		j.tell(p, unix.SIGKILL)
	}
	j.tell(p, unix.SIGTERM)
}

// EndContainers deletes what the container runtime of the ended attempt in dir has left behind, and
// kills the containers that its script has started.
func EndContainers(ctx context.Context, dir string, rec Record) error {
	removed := rec.Container.Remove(ctx, container.Caller{Account: rec.Account, Env: rec.Env})
	return errors.Join(removed, stopOwnContainers(ctx, dir, rec))
}

// closeContainer ends the job's containers, and amends e if the machine could not run its image.
func (s *standing) closeContainer(ctx context.Context, e *Exit) {
	if s.rec.Container != nil && e.Reason == ReasonExited {
		if why := s.rec.Container.Fault(e.Code, s.outputTail(), s.rec.Account); !why.IsZero() {
			e.Reason = ReasonNoContainer
			e.Message = why.Encode()
		}
	}
	if err := EndContainers(context.WithoutCancel(ctx), s.path, s.rec); err != nil {
		s.log.Warn("the container may be left behind", "error", err)
	}
}

// outputTail returns the last few lines of the job's output, or "" if it cannot be read.
func (s *standing) outputTail() string {
	f, err := OpenRegular(filepath.Join(s.path, LogFile), os.O_RDONLY)
	if err != nil {
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	tail := make([]byte, min(info.Size(), 8<<10))
	n, _ := f.ReadAt(tail, info.Size()-int64(len(tail))) // use what could be read
	return string(tail[:n])
}
