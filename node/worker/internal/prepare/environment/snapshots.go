package environment

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// snapshots describes the environments that a job gets from this machine's copies. The node cannot
// look at them by their paths, because only the job's mount namespace has those.
type snapshots struct {
	hook.Result // provides them
	// known holds the environments by their original paths.
	known map[string]pythonEnvironment
	// conda is the path of a conda installation among them, or "".
	conda string
	// libraries are directories for LD_LIBRARY_PATH.
	libraries []string
	// layered are the directories of the environments whose changes only the job sees.
	layered []string
	// notes are printed at the start of the job's output.
	notes []message.Message
}

// copied is this machine's copy of an environment snapshot.
type copied struct {
	*envtree.Environment
	input fsm.Input
	dir   string
}

// provideSnapshots makes a job see the snapshots of its environments. They are mounted at their
// original paths. A machine without mounts uses an unchanged original, or else relocates its copy.
func (h *Hook) provideSnapshots(ctx context.Context, o hook.Request) (snapshots, error) {
	s := snapshots{known: map[string]pythonEnvironment{}}
	var copies []copied
	for _, in := range o.Spec.Inputs {
		if in.Kind != fsm.TreeEnvironment {
			continue
		}
		held := o.Trees[in.Tree]
		if held.Original {
			if why := h.protectOriginal(ctx, o, in, &s); why != nil {
				s.notes = append(s.notes, h.inPlace(in, why))
			}
			continue
		}
		e, err := envtree.Inspect(held.Dir, in.Path)
		if err != nil {
			return s, h.unusable(in, err)
		}
		copies = append(copies, copied{e, in, held.Dir})
	}
	if len(copies) == 0 {
		return s, nil
	}
	moves, why := h.mountSnapshots(ctx, o, copies, &s)
	if ctx.Err() != nil {
		return s, context.Cause(ctx)
	}
	for i, c := range copies {
		switch {
		case why == nil:
			s.add(c, moves[i])
		case h.Trees.Intact(ctx, c.input.Tree):
			s.notes = append(s.notes, h.inPlace(c.input, why))
		default:
			if o.Job.Account == nil { // the relocated files are hard links to the copy's
				if err := o.Trees[c.input.Tree].Protect(); err != nil {
					return s, h.unusable(c.input, err)
				}
			}
			move, _, err := h.relocateSnapshot(ctx, o, c, true)
			if err != nil {
				return s, h.unusable(c.input, err)
			}
			if err := o.Job.Account.Try(func() error { return followMove(o.Job, move) }); err != nil {
				return s, h.unusable(c.input, err)
			}
			s.add(c, move)
			s.Rewrites = append(s.Rewrites, move.Text)
			s.notes = append(s.notes, message.New("environment.relocated", "node", h.NodeName, "directory", c.input.Path,
				"why", message.Clip(why.Error(), 300), "path", move.Path(c.Prefixes[0].Dir)))
		}
	}
	return s, nil
}

func (h *Hook) inPlace(in fsm.Input, why error) message.Message {
	return message.New("layer.environment_in_place", "node", h.NodeName, "directory", in.Path, "why", message.Clip(why.Error(), 300))
}

func (h *Hook) unusable(in fsm.Input, err error) error {
	return hook.NotHere(message.Err("environment.unusable", "node", h.NodeName, "directory", in.Path, "error", err))
}

// add records the environments of a copy.
func (s *snapshots) add(c copied, move *envtree.Relocation) {
	s.libraries = append(s.libraries, move.LibraryPath()...)
	for i, prefix := range c.Prefixes {
		if i > 0 && !prefix.Conda {
			continue // only an interpreter
		}
		for _, name := range prefix.Names() {
			s.known[name] = inspect(c.Environment, name, prefix.Conda, move.Text)
		}
		if c.Has(prefix.Dir + "/etc/profile.d/conda.sh") {
			s.conda = move.Text(prefix.Dir)
		}
	}
}

// open returns the environment at dir, from a snapshot or from this machine.
func (s snapshots) open(dir string) (pythonEnvironment, error) {
	if e, ok := s.known[filepath.Clean(dir)]; ok {
		return e, nil
	}
	return openEnvironment(dir)
}

// pinHooks returns the steps of activation that add the Python hooks to the layered environments.
func (s snapshots) pinHooks() (steps string) {
	for _, dir := range s.layered {
		steps += "__cvlab_pin " + cmdline.ShellWord(dir) + "\n"
	}
	return steps
}

// addLibraries lets a job find the libraries of base interpreters that this machine lacks.
func (s snapshots) addLibraries(env map[string]string) {
	if len(s.libraries) > 0 {
		env["LD_LIBRARY_PATH"] = strings.Join(append(filepath.SplitList(env["LD_LIBRARY_PATH"]), s.libraries...), string(filepath.ListSeparator))
	}
}

// followMove points the links in a job's copy of the code, such as .venv, to a relocated
// environment.
func followMove(job executor.Job, move *envtree.Relocation) error {
	for _, dir := range slices.Compact([]string{job.Dir, cmp.Or(hook.EnvMap(job.Env)[hook.CodeRootVariable], job.Dir)}) {
		entries, _ := os.ReadDir(dir) // the job reports a directory that it cannot enter
		for _, e := range entries {
			link := filepath.Join(dir, e.Name())
			if target, err := os.Readlink(link); err == nil && move.Text(target) != target {
				if err := os.Remove(link); err != nil {
					return err
				}
				if err := os.Symlink(move.Text(target), link); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
