package metrics

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/history"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm/message"
)

// Run is the metrics of one attempt. Update reads what is new in its files; everything else answers from what was read. It is
// safe for use by several goroutines.
type Run struct {
	files  Files
	cache  string // of the columns
	sqlite SQLite

	updating sync.Mutex // one Update at a time

	mu      sync.RWMutex // of what follows, and of the columns' files
	sources map[string]*source
	columns map[int]*column
	next    int // number of the next column
	left    int // files of metrics that are not read, since there are too many

	rules  []string // with which the output was read
	parsed []*printed.Rule
	ruled  []string // the metrics of rules

	clocks   map[string]clock // by file
	timeline timeline

	selection Selection

	attempt Attempt
	start   history.Start
	past    *past // nil unless the attempt continues another
	// occasional is what the output shows, and laterOccasional overrules it. See isOccasional.
	occasional      atomic.Bool
	laterOccasional atomic.Pointer[bool]

	version uint64 // counts the changes of all the above
	history atomic.Pointer[versionedHistory]
}

// Open takes up the metrics of an attempt with its columns in cache. Columns that are damaged are
// made anew by the next Update.
func Open(files Files, cache string, sqlite SQLite) (*Run, error) {
	r := &Run{files: files, cache: cache, sqlite: sqlite, sources: map[string]*source{}, columns: map[int]*column{}, clocks: map[string]clock{}}
	r.timeline = newTimeline()
	if err := r.load(); err != nil {
		r.rescueClocks()
		if err := r.Reset(); err != nil {
			return r, err
		}
	}
	r.loadPast()
	r.judgeEpochs()
	return r, nil
}

// OpenPart opens another Run on the same files, for a selection of them.
func (r *Run) OpenPart(cache string) (*Run, error) { return Open(r.files, cache, r.sqlite) }

// Update reads what is new in the attempt's files, and says whether anything was. complete says that the attempt has ended,
// so that a last line without an end is a line. A file that is written anew each time is read whole, but for at most a tenth
// of the time unless it is tiny.
func (r *Run) Update(ctx context.Context, now time.Time, complete bool) (changed bool, err error) {
	r.updating.Lock()
	defer r.updating.Unlock()
	files, err := r.find(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("find metrics: %w", err)
	}
	names, left := formats.MostLikely(files)
	r.mu.Lock()
	r.left = left
	r.mu.Unlock()
	r.readTimeline(ctx)
	changed, err = r.lookAtStores(ctx, files, now, complete)
	adopted, rulesErr := r.adoptRules()
	changed = changed || adopted
	all := []error{err, rulesErr}
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return changed, fmt.Errorf("read metrics: %w", err)
		}
		news, err := r.look(ctx, name, now, complete)
		changed = changed || news
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			all = append(all, err)
		}
	}
	for name, s := range r.sources {
		// A temporary document must not take the place of the output.
		wasTemporary := s.Document && !s.Complete
		isObsolete := (wasTemporary || r.isSuperseded(s)) && !slices.Contains(names, name)
		if isObsolete || formats.IsRetractedJournal(name, names) {
			changed = true
			all = append(all, r.drop(s, false))
		}
	}
	if r.needsOutput() || r.past != nil || r.isContinued() {
		news, err := r.lookAtOutput(ctx, now, complete)
		changed = changed || news
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			all = append(all, err)
		}
	}
	if changed {
		all = append(all, r.save())
	}
	return changed, errors.Join(all...)
}

// isSuperseded reports whether s is a Trainer's state of which a later version has been read. Each
// version repeats the whole history, so two of them would pass for two trainings.
func (r *Run) isSuperseded(s *source) bool {
	trainer := formats.TrainerOf(s.File)
	if trainer == "" {
		return false
	}
	for _, o := range r.sources {
		if o != s && formats.TrainerOf(o.File) == trainer && o.Size > 0 && o.Mtime >= s.Mtime {
			return true
		}
	}
	return false
}

// measured says whether any file has metrics.
func (r *Run) measured() bool {
	for _, s := range r.sources {
		if s.File != SystemFile && s.File != outputFile && len(s.Keys) > 0 && s.drawn() {
			return true
		}
	}
	return false
}

// look reads one file if it has changed.
func (r *Run) look(ctx context.Context, name string, now time.Time, complete bool) (bool, error) {
	isOutput := name == outputFile
	f, err := r.open(ctx, name)
	if err != nil {
		return false, err
	}
	defer f.Close()
	identity, _, _ := strings.Cut(f.Version, ".")
	old := r.sources[name]
	var known printed.Earlier
	if isOutput {
		known = r.earlierOutput()
		if old != nil && old.Identity == identity {
			r.compareLog(old, f)
		}
	}
	if isOutput && (r.outputIsOutdated(f.Size) || (old != nil && old.Identity != identity)) {
		if old != nil {
			if err := r.drop(old, false); err != nil {
				return false, err
			}
		}
		if r.skipsOutput(f.Size) {
			return old != nil, nil
		}
		old = nil
	}
	same := old != nil && old.Size == f.Size && old.Mtime == f.Modified.UnixNano() && old.Identity == identity &&
		(!isOutput || old.Offset == f.Size)
	if same && (!complete || old.Complete) || isOutput && (old == nil && f.Size == 0 || old != nil && old.Offset >= maxPrinted) {
		return false, nil
	}
	s, anew, rows := old, false, 0
	if old != nil {
		rows = old.Rows
	}
	if old == nil || !old.continues(f, identity) {
		if old != nil && now.Before(old.rest) && f.Size > probeSize && !complete {
			return false, nil
		}
		s, anew = newSource(name), true
		if isOutput {
			s.readAsOutput(r.parsed, known)
		}
		s.section = r.selection.Files[name]
		s.Replaced = old != nil && old.Replaced || r.timeline.replaced[name]
		if err := s.skipInherited(ctx, r.files, f); err != nil {
			return false, err
		}
		if s.Replaced && !r.timeline.replaced[name] {
			r.timeline.replaced[name] = true
			r.record(timelineEntry{File: name, Replaced: true})
		}
	}
	began := time.Now()
	if isOutput {
		s.marks, s.stamped = r.selectedMarks(ctx, f, s.Offset)
		err = s.readPrinted(ctx, f, complete, r.store)
	} else {
		s.marks = r.timeline.marks[name]
		s.Document = endsDocument(name, f)
		err = s.read(f, f.Size, complete || s.Document, r.store)
	}
	if err != nil {
		return false, errors.Join(err, r.drop(s, anew))
	}
	s.Size, s.Mtime, s.Identity, s.Complete = f.Size, f.Modified.UnixNano(), identity, complete
	if s.Head, s.Tail, err = probe(f, s.Offset); err != nil {
		return false, errors.Join(err, r.drop(s, anew))
	}
	r.sight(s, f.Modified, complete)
	if old != nil {
		if s != old {
			s.Grown = old.Grown
		}
		if s != old && !isOutput && !r.selection.isPartial() {
			r.compareVersions(old, s)
		}
		if rows > 0 && s.Rows > rows {
			r.mu.Lock()
			s.Grown++
			r.mu.Unlock()
		}
	}
	if anew {
		s.rest = now.Add(10 * time.Since(began))
		return true, r.replace(old, s)
	}
	return true, nil
}

// store writes what a source has waiting into its columns.
func (r *Run) store(s *source) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.pending)) {
		points := s.pending[name]
		if moreFollow := s.waiting >= maxWaiting; moreFollow && 4*len(points) >= cap(points) {
			s.pending[name] = points[:0] // growing it again would take a tenth of the time
		} else {
			delete(s.pending, name)
		}
		if len(points) == 0 {
			continue
		}
		k := s.key(name)
		if k.Column == 0 {
			r.next++
			k.Column, r.columns[r.next] = r.next, &column{dir: r.cache, id: r.next}
		}
		if err := r.columns[k.Column].append(points); err != nil {
			return err
		}
		k.sum(points)
		k.Checksum = r.columns[k.Column].checksum
	}
	s.publish()
	s.Passes = s.finder.passes(s.Keys)
	if s.mlflow != nil {
		for _, x := range s.mlflow.Repeated() {
			s.Passes = append(s.Passes, Pass{ID: x.ID, Name: x.Name, Advances: 1, Began: Seconds(x.Started)})
		}
	}
	s.waiting = 0
	r.version++
	return nil
}

// replace lets a source that was read anew take the place of the one before.
func (r *Run) replace(old, s *source) error {
	r.mu.Lock()
	r.sources[s.File] = s
	r.version++
	r.mu.Unlock()
	if old == nil {
		return nil
	}
	return r.dropColumns(old)
}

// drop forgets a source whose reading has failed; one that was read anew leaves the one before in place.
func (r *Run) drop(s *source, anew bool) error {
	if !anew {
		r.mu.Lock()
		delete(r.sources, s.File)
		r.mu.Unlock()
	}
	return r.dropColumns(s)
}

func (r *Run) dropColumns(s *source) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.version++
	var all []error
	for _, k := range s.Keys {
		if c := r.columns[k.Column]; c != nil {
			delete(r.columns, k.Column)
			all = append(all, c.remove())
		}
	}
	return errors.Join(all...)
}

// Notes tells what people should know of the run's files: why a table gave no curve, or not the expected one.
func (r *Run) Notes() []formats.Note {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var all []formats.Note
	for _, name := range slices.Sorted(maps.Keys(r.sources)) {
		if name != outputFile || !r.measured() {
			all = append(all, r.sources[name].Notes...)
		}
	}
	if r.left > 0 {
		all = append(all, formats.Note{Text: message.New("metrics.too_many_files", "left", r.left, "limit", formats.MaxFiles)})
	}
	return all
}
