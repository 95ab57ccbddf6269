package supervisor

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/docker"
	"github.com/deveronica/cvlab/executor/internal/mounts"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/programs"
)

// The variable factsVar names a file in the run directory. processesFile equals runs.ProcessesFile.
const (
	factsVar      = "CVLAB_FACTS"
	processesFile = ".cvlab-inputs-processes"
)

// pathIn returns the path in a variable of the job, as seen outside of its mounts, or "".
func (s *standing) pathIn(variable string) string {
	for _, entry := range slices.Backward(s.rec.Env) {
		if path, ok := strings.CutPrefix(entry, variable+"="); ok {
			return mounts.Outside(s.rec.Mounts, path)
		}
	}
	return ""
}

// observePrograms records how the job's programs end, until the returned function is called.
func (s *standing) observePrograms(b birth, out *os.File, containers *ownContainers) (stop func()) {
	facts := s.pathIn(factsVar)
	if facts == "" || s.rec.Terminal.Interactive() {
		return func() {}
	}
	return s.observe("observe the job's programs", func(ctx context.Context) error {
		return s.runObserver(ctx, b, out, filepath.Dir(facts), func(p proc.Stat) {
			b.ns.noteProcess(p)
			containers.note(p, out)
		})
	})
}

func (s *standing) runObserver(ctx context.Context, b birth, out *os.File, path string, sees func(proc.Stat)) error {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	var records *os.File
	defer func() { records.Close() }()
	open := func() (err error) { // the job may have put anything there
		records, err = dir.OpenFile(processesFile, os.O_WRONLY|os.O_APPEND|os.O_CREATE|unix.O_NONBLOCK, 0o644)
		if err == nil {
			_ = records.SetDeadline(time.Now()) // only a pipe has one, and must not block
		}
		return err
	}
	resolved, _ := filepath.EvalSymlinks(path)
	output, _ := os.Readlink(proc.FDPath(out.Fd()))
	return programs.New(programs.Job{
		Main: b.main.PID, Dir: dir, Output: out, Account: s.rec.Account, Roots: s.roots(), Sees: sees,
		// Otherwise a later attempt that trains would look like one that only prints old logs.
		RecordsMain: !slices.Contains(s.rec.Env, "CVLAB_ATTEMPT=1"),
		Ignores: func(p proc.Stat) bool {
			isRuntime := s.rec.Container != nil && (p.PID == b.main.PID || container.IsRuntimeProcess(p.Name))
			env := p.Dir().Environ()
			return isRuntime || slices.Contains(env, sessionMark(s.rec.Nonce)) || docker.IsHelper(p.Dir().Args(), env)
		},
		Typed: func(p proc.Stat) []string { return docker.ScriptArgs(p.Dir().Environ()) },
		Locate: func(file string) string {
			if file == output {
				return programs.OutputName
			}
			for _, top := range []string{path, resolved} {
				if name, err := filepath.Rel(top, mounts.Outside(s.rec.Mounts, file)); err == nil && filepath.IsLocal(name) {
					return name
				}
			}
			return ""
		},
		Records: func() (_ io.Writer, err error) {
			if records == nil {
				err = s.rec.Account.Try(open)
			}
			return records, err
		},
	}).Run(ctx)
}

// roots returns a function that lists the processes from which the job's programs descend.
func (s *standing) roots() func() []int {
	if s.rec.Container == nil || s.rec.Container.Runtime.Kind != container.Docker {
		return proc.Self.Children
	}
	// They descend from Docker's daemon. Finding them takes a search of the whole machine.
	var root proc.Stat
	var next time.Time
	return func() []int {
		if now, err := root.Dir().Stat(); err == nil && now.ID == root.ID {
			return []int{root.PID}
		}
		if began := time.Now(); began.After(next) {
			if found := markedElsewhere(proc.Descendants(os.Getpid()), Mark(s.rec.Nonce)); len(found) > 0 {
				root = slices.MinFunc(found, func(a, b proc.Stat) int { return cmp.Compare(a.Start, b.Start) })
				return []int{root.PID}
			}
			next = time.Now().Add(10 * time.Since(began))
		}
		return nil
	}
}
