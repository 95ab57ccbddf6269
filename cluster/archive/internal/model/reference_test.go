//go:build full

package model

import (
	"bytes"
	"fmt"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// file is one immutable version of a regular file, a link or an empty directory.
type file struct {
	data     []byte // the target, for a link
	marks    []mark
	mode     fs.FileMode
	modified time.Time
}

func newFile(data []byte) *file {
	return &file{data: data, marks: marksIn(data), mode: 0o644, modified: time.Now()}
}

func (f *file) equal(g *file) bool {
	if f == nil || g == nil {
		return f == g
	}
	if f.mode.IsRegular() && (f.mode != g.mode || !f.modified.Equal(g.modified)) {
		return false
	}
	return f.mode.Type() == g.mode.Type() && bytes.Equal(f.data, g.data)
}

func isLog(name string) bool            { return path.Ext(name) == ".log" || path.Ext(name) == ".csv" }
func isLarge(name string, f *file) bool { return len(f.data) >= largeFile && !isLog(name) }
func isBookkeeping(name string) bool    { return strings.HasPrefix(name, runs.Records) }

// tree is the content of a directory, by path.
type tree map[string]*file

// regular yields the regular files in path order.
func (t tree) regular() iter.Seq2[string, *file] {
	return func(yield func(string, *file) bool) {
		for _, name := range slices.Sorted(maps.Keys(t)) {
			if t[name].mode.IsRegular() && !yield(name, t[name]) {
				return
			}
		}
	}
}

// diff returns the paths at which two trees differ, apart from logs.
func (t tree) diff(other tree) []string {
	both := maps.Clone(t)
	maps.Copy(both, other)
	return filter(slices.Sorted(maps.Keys(both)), func(name string) bool {
		return !isLog(name) && !t[name].equal(other[name])
	})
}

// state is a state that a directory had. Appending to a log does not begin a new one.
type state struct {
	tree
	since time.Time
	torn  bool // in the middle of a save
	seen  bool // the archive must have seen it as quiet
}

type outcome string

const (
	running   outcome = "running"
	succeeded outcome = "succeeded"
	failed    outcome = "failed"
	killed    outcome = "killed"
	paused    outcome = "paused"
	lost      outcome = "lost"
)

type experiment struct {
	id        uint64
	stateID   uint64
	important bool
	finished  bool
	bound     time.Duration // within which a large save, or a newer one, must have a copy
	attempts  []*attempt
}

// attempt is the reference for one run.
type attempt struct {
	// Archives read these fields, so they change only in lab.update.
	run            runs.Ref
	experiment     *experiment
	outcome        outcome
	started, ended time.Time
	deleted        bool
	resumed        bool        // it began with a complete state of the previous attempt
	verdict        fsm.Verdict // whether its job used that state, if that is known
	token          fsm.Token   // in lab.state

	disk   *disk
	open   map[string]*os.File
	states []state
	// quiet is the index of the last state that must have a snapshot, or -1.
	quiet int
	// ambiguous is set if the job was killed so soon after a write that either state is right.
	ambiguous bool
	// degraded is set if its machine's archive was small or damaged, and may lack snapshots.
	degraded bool
	// replicated is set once Copies has reported a second copy of the ended run.
	replicated bool
	released   bool
	// excused has the files that a fault may have destroyed, until they are read again.
	excused map[string]bool
	// manifestExcused is the same for the manifest of its checkpoint, which may have other holders.
	manifestExcused bool
	// rotten has the change times of the files that were damaged in the directory.
	rotten map[string]int64

	checkpoint fsm.Checkpoint // the last one that was published
	published  *file
}

func (a *attempt) String() string { return fmt.Sprintf("%d/%d", a.run.Experiment, a.run.Attempt) }
func (a *attempt) dir() string    { return filepath.Join(a.disk.runsDir(), a.String()) }
func (a *attempt) last() *state   { return &a.states[len(a.states)-1] }

func (a *attempt) path(name string) string {
	if name == runs.Output {
		return filepath.Join(a.disk.records(a.run.Token.String()), path.Base(name))
	}
	return filepath.Join(a.dir(), name)
}

// hasOriginal reports whether a file is intact where the job wrote it.
func (a *attempt) hasOriginal(name string) bool {
	if changed, damaged := a.rotten[name]; damaged {
		data, _ := os.ReadFile(a.path(name))
		return changeTime(a.path(name)) != changed && bytes.Equal(data, a.last().tree[name].data)
	}
	_, err := os.Lstat(a.path(name))
	return err == nil
}

// record adds the state in which name is f, or is deleted if f is nil.
func (a *attempt) record(name string, f *file) {
	t := maps.Clone(a.last().tree)
	if f != nil {
		delete(t, path.Dir(name)) // no longer an empty directory
	}
	if t[name] = f; f == nil {
		delete(t, name)
	}
	a.states = append(a.states, state{tree: t, since: time.Now()})
}

func (a *attempt) later() []*attempt { return a.experiment.attempts[a.run.Attempt:] }
func (a *attempt) active() bool      { return a.outcome == running }
func (a *attempt) retained() bool    { return !a.active() && !a.deleted }
func (a *attempt) resumable() bool   { return !a.experiment.finished && len(a.later()) < 2 }
func (a *attempt) retired() bool     { return len(a.later()) > 0 && !a.resumable() }

// passed reports whether the experiment has verifiably continued past a pause.
func (a *attempt) passed() bool {
	incomplete := slices.ContainsFunc(a.later(), func(b *attempt) bool { return !b.resumed })
	judged := filter(a.later(), func(b *attempt) bool { return b.verdict != "" })
	continued := len(judged) > 0 && judged[0].verdict == fsm.VerdictResumed
	return a.outcome == paused && a.retired() && continued && !incomplete
}

// results returns the files that must stay retrievable: all that the attempt left, except large
// files of a passed pause that the job itself has since replaced or deleted.
func (a *attempt) results() tree {
	t := tree{}
	for name, f := range a.last().regular() {
		replaced := func(b *attempt) bool {
			return f.equal(b.states[0].tree[name]) && !f.equal(b.last().tree[name])
		}
		if !a.released || !isLarge(name, f) || !slices.ContainsFunc(a.later(), replaced) {
			t[name] = f
		}
	}
	return t
}

// wrote reports whether a file had this content at some time.
func (a *attempt) wrote(name string, data []byte) bool {
	return slices.ContainsFunc(a.states, func(s state) bool {
		f := s.tree[name]
		return f != nil && bytes.HasPrefix(f.data, data) && (isLog(name) || len(data) == len(f.data))
	})
}
