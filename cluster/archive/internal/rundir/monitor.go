package rundir

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
)

const (
	// walkEvery is the shortest interval between the walks that find what the kernel does not
	// report, such as a write through a memory map.
	walkEvery = time.Minute
	// These walks take at most 1/walkShare of the time, and those of dataset layers 1/layersShare.
	walkShare   = 2000
	layersShare = 100
)

// Monitor keeps the listing of a running job's files up to date, at a cost that follows its
// changes. It is safe for concurrent use.
type Monitor struct {
	files *Files
	run   runs.Ref

	mu      sync.Mutex
	closed  bool
	notices *notices
	tree    *Tree // nil if the next listing needs a walk
	walkAt  time.Time
	// Not every kernel reports writes through an overlay, so layers are polled.
	layers   []string // the names in the run directory that led to them
	layersAt time.Time
}

// Monitor makes Current cheap for a run, until the result is closed.
func (rf *Files) Monitor(run runs.Ref) *Monitor {
	m := &Monitor{files: rf, run: run, notices: newNotices(&rf.quota)}
	rf.monitors.Store(run, m)
	return m
}

// Close ends the monitoring.
func (m *Monitor) Close() {
	m.files.monitors.CompareAndDelete(m.run, m)
	m.mu.Lock()
	defer m.mu.Unlock()
	go m.notices.close() // the kernel takes milliseconds for it
	m.closed = true
	m.notices = nil
	m.tree = nil
}

// Invalidate makes the next listing a full walk.
func (m *Monitor) Invalidate() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tree = nil
}

// Current is like Walk, but takes the files of a running job from its Monitor. Those omit the
// output, and may lag behind changes that the kernel does not report.
func (rf *Files) Current(ctx context.Context, run runs.Ref) (*Tree, error) {
	if t, err := rf.monitored(ctx, run); t != nil || err != nil {
		return t, err
	}
	return rf.Walk(ctx, run)
}

// monitored returns nil if a run has no Monitor or no directory.
func (rf *Files) monitored(ctx context.Context, run runs.Ref) (*Tree, error) {
	found, ok := rf.monitors.Load(run)
	if !ok {
		return nil, nil
	}
	m := found.(*Monitor)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, nil
	}
	var err error
	if m.tree, err = m.list(ctx); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return m.tree, err
}

func (m *Monitor) list(ctx context.Context) (t *Tree, err error) {
	records, err := m.files.WalkRecords(ctx, m.run)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	// The output grows all the time, and would make every listing a new one.
	records = slices.DeleteFunc(records, func(f File) bool { return f.Path == runs.Output || f.Path == runs.OutputTimes })
	changed := map[string]bool{}
	begun := time.Now()
	if complete := m.notices.take(changed); complete && m.tree != nil && begun.Before(m.walkAt) {
		if t, err = m.update(ctx, changed); err != nil {
			return nil, err
		}
	}
	if t == nil {
		if t, err = m.files.walkRun(ctx, m.run, m.notices); err != nil {
			return nil, err
		}
		m.walkAt = begun.Add(max(walkEvery, walkShare*time.Since(begun)))
	}
	if m.notices != nil && m.notices.partial { // other runs can use its watches
		m.notices.close()
		m.notices = nil
	}
	next := *t
	next.Files = t.replaceFiles([]string{runs.Records}, records)
	return &next, nil
}

// update returns the listing after changes at some paths, or nil if those need a full walk.
func (m *Monitor) update(ctx context.Context, changed map[string]bool) (*Tree, error) {
	old := m.tree
	begun := time.Now()
	pollsLayers := !begun.Before(m.layersAt)
	if len(changed) == 0 && !pollsLayers {
		return old, nil
	}
	d, err := Open(m.files.RunsDir, m.run)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	if pollsLayers {
		now := d.layerEntries(".")
		for _, name := range slices.Concat(m.layers, now) {
			changed[runs.EscapePath(name)] = true
		}
		m.layers = now
		m.layersAt = begun.Add(time.Second)
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(changed)), func(name string) bool { return within(changed, path.Dir(name)) })
	if len(names) == 0 {
		return old, nil
	}
	if old.needsWalk(changed) {
		return nil, nil
	}
	built := m.files.environments(d)
	part, err := walk(ctx, d, maxFiles, built, m.notices, names)
	if err != nil || len(part.Omitted)+len(built.found) > 0 || m.notices.partial {
		return nil, err
	}
	m.files.classify(part.Files, old.Inputs)
	next := *old
	next.Files = old.replaceFiles(names, part.Files)
	next.Shape.Dirs = replaceDirs(old.Shape.Dirs, changed, part.Shape.Dirs)
	if len(next.Files) >= maxFiles || len(old.Files) >= maxFiles || m.files.inputs.of(d) != old.Inputs {
		return nil, nil
	}
	if slices.ContainsFunc(names, old.Inputs.Concerns) {
		next.Deleted = old.Inputs.Deleted(next.mayHave, next.Shape.Readlink)
	}
	if pollsLayers && len(m.layers) > 0 {
		next.Shape.Layers = d.describeLayers()
		m.layersAt = begun.Add(layersShare * time.Since(begun))
	}
	return &next, nil
}

// needsWalk reports whether changes may concern a link or an environment. What the listing says
// about those depends on other paths.
func (t *Tree) needsWalk(changed map[string]bool) bool {
	for link := range t.Shape.Links {
		if within(changed, link) {
			return true
		}
	}
	for root := range t.Shape.Environments {
		if root == "." || within(changed, root) {
			return true
		}
	}
	for name := range changed {
		base := path.Base(name)
		mayCompleteOne := marksEnvironment(base) || base == "bin" || base == "lib"
		if mayCompleteOne || within(t.Shape.Environments, name) {
			return true
		}
	}
	return false
}

// within reports whether a path or one of its parent directories is a key of a map.
func within(paths map[string]bool, name string) bool {
	for end := len(name); end > 0; end = strings.LastIndexByte(name[:end], '/') {
		if _, found := paths[name[:end]]; found {
			return true
		}
	}
	return false
}

// replaceFiles returns t.Files with sorted files in place of those at or below some paths, none of
// which is below another. It copies them only if they differ.
func (t *Tree) replaceFiles(names []string, files []File) []File {
	var spans [][2]int
	for _, name := range names {
		if i, found := t.search(name); found {
			spans = append(spans, [2]int{i, i + 1})
		} else if from, to := t.span(name); from < to {
			spans = append(spans, [2]int{from, to})
		}
	}
	slices.SortFunc(spans, func(a, b [2]int) int { return a[0] - b[0] })
	var replaced []File
	for _, s := range spans {
		replaced = append(replaced, t.Files[s[0]:s[1]]...)
	}
	if slices.Equal(replaced, files) {
		return t.Files
	}
	merged := make([]File, 0, len(t.Files)-len(replaced)+len(files))
	from := 0
	for _, s := range append(spans, [2]int{len(t.Files), len(t.Files)}) {
		kept := &Tree{Files: t.Files[from:s[0]]}
		for ; len(files) > 0; files = files[1:] {
			i, _ := kept.search(files[0].Path)
			if i == len(kept.Files) {
				break
			}
			merged = append(append(merged, kept.Files[:i]...), files[0])
			kept.Files = kept.Files[i:]
		}
		merged = append(merged, kept.Files...)
		from = s[1]
	}
	return append(merged, files...)
}

// replaceDirs is replaceFiles for directories.
func replaceDirs(old map[string]snapshot.DirInfo, changed map[string]bool, dirs map[string]snapshot.DirInfo) map[string]snapshot.DirInfo {
	differs := len(dirs) > 0
	for name := range changed {
		_, wasDir := old[name]
		differs = differs || wasDir
	}
	if !differs {
		return old
	}
	for name, info := range old {
		if !within(changed, name) {
			dirs[name] = info
		}
	}
	return dirs
}
