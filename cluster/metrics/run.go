package metrics

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm/message"
)

// Run is the metrics of one attempt. Update reads what is new in its files; everything else answers from what was read. It is
// safe for use by several goroutines.
type Run struct {
	files Files
	cache string // of the columns

	updating sync.Mutex // one Update at a time

	mu      sync.RWMutex // of what follows, and of the columns' files
	sources map[string]*source
	columns map[int]*column
	next    int // number of the next column
	left    int // files of metrics that are not read, since there are too many

	rules  []string // with which the output was read
	parsed []*Rule
	ruled  []string // the metrics of rules
}

// Open takes up the metrics of an attempt with its columns in cache. Columns that are damaged are
// made anew by the next Update.
func Open(files Files, cache string) (*Run, error) {
	r := &Run{files: files, cache: cache, sources: map[string]*source{}, columns: map[int]*column{}}
	if err := r.load(); err != nil {
		return r, r.forget()
	}
	return r, nil
}

// forget drops all columns, so that everything is read again.
func (r *Run) forget() error {
	r.sources, r.columns, r.next = map[string]*source{}, map[int]*column{}, 0
	if err := os.RemoveAll(r.cache); err != nil {
		return fmt.Errorf("drop damaged metrics: %w", err)
	}
	return nil
}

// saved is the index of the columns.
type saved struct {
	Next    int       `json:"next"`
	Sources []*source `json:"sources"`
	Rules   []string  `json:"rules,omitempty"`
}

// indexFile changes whenever the records or what the readers produce change. A binary that does not
// find its own index rebuilds the columns.
const indexFile = "index-3"

func (r *Run) indexPath() string { return filepath.Join(r.cache, indexFile) }

// load reads the index: a line with its checksum, then JSON.
func (r *Run) load() error {
	data, err := os.ReadFile(r.indexPath())
	if errors.Is(err, fs.ErrNotExist) {
		return errDamaged // columns without an index are of no use
	}
	if err != nil {
		return err
	}
	var sum uint32
	if len(data) < 9 {
		return errDamaged
	}
	if _, err := fmt.Sscanf(string(data[:8]), "%08x", &sum); err != nil || sum != crc32.ChecksumIEEE(data[9:]) {
		return errDamaged
	}
	var s saved
	if err := json.Unmarshal(data[9:], &s); err != nil {
		return errDamaged
	}
	r.next = s.Next
	r.setRules(s.Rules)
	for _, src := range s.Sources {
		r.sources[src.File] = src
		for _, k := range src.Keys {
			c := &column{dir: r.cache, id: k.Column, n: k.N}
			if err := c.trim(); err != nil {
				return err
			}
			r.columns[k.Column] = c
		}
	}
	return nil
}

func (r *Run) save() error {
	s := saved{Next: r.next, Rules: r.rules}
	for _, name := range slices.Sorted(maps.Keys(r.sources)) {
		s.Sources = append(s.Sources, r.sources[name])
	}
	data, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("save metrics: %w", err)
	}
	data = append(fmt.Appendf(nil, "%08x\n", crc32.ChecksumIEEE(data)), data...)
	// Not synced: what a power cut takes is read again from the run's files.
	if err := errors.Join(os.MkdirAll(r.cache, 0o700), atomicfile.WriteCached(r.indexPath(), data, 0o600)); err != nil {
		return fmt.Errorf("save metrics: %w", err)
	}
	return nil
}

// Update reads what is new in the attempt's files, and says whether anything was. complete says that the attempt has ended,
// so that a last line without an end is a line. A file that is written anew each time is read whole, but for at most a tenth
// of the time.
func (r *Run) Update(ctx context.Context, now time.Time, complete bool) (changed bool, err error) {
	r.updating.Lock()
	defer r.updating.Unlock()
	files, err := r.files.Find(ctx)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("find metrics: %w", err)
	}
	names, left := mostLikely(files)
	r.mu.Lock()
	r.left = left
	r.mu.Unlock()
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
	if !r.measured() || len(r.ruled) > 0 { // it may print them
		news, err := r.look(ctx, outputFile, now, complete)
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
	path, printed := name, name == outputFile
	if printed {
		path = runs.Output
	}
	f, err := r.files.Open(ctx, path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	identity, _, _ := strings.Cut(f.Version, ".")
	old := r.sources[name]
	same := old != nil && old.Size == f.Size && old.Mtime == f.Modified.UnixNano() && old.Identity == identity &&
		(!printed || old.Offset == f.Size)
	if same && (!complete || old.Complete) || printed && (old == nil && f.Size == 0 || old != nil && old.Offset >= maxPrinted) {
		return false, nil
	}
	s, anew, rows := old, false, 0
	if old != nil {
		rows = old.Rows
	}
	if old == nil || !old.continues(f, identity) {
		if old != nil && now.Before(old.rest) && !complete {
			return false, nil
		}
		s, anew = newSource(name), true
		if printed && len(r.parsed) > 0 {
			s.reader = newRuledReader(r.parsed)
		}
		s.Replaced = old != nil && old.Replaced
		if err := s.skipInherited(ctx, r.files, f); err != nil {
			return false, err
		}
	}
	began := time.Now()
	if printed {
		err = s.readPrinted(ctx, f, complete, r.store)
	} else {
		err = s.read(f, f.Size, complete, r.store)
	}
	if err != nil {
		return false, errors.Join(err, r.drop(s, anew))
	}
	s.Size, s.Mtime, s.Identity, s.Complete = f.Size, f.Modified.UnixNano(), identity, complete
	if s.Head, s.Tail, err = probe(f, s.Offset); err != nil {
		return false, errors.Join(err, r.drop(s, anew))
	}
	r.sight(old, s, f.Modified)
	if old != nil {
		if s != old {
			s.Grown = old.Grown
		}
		if rows > 0 && s.Rows > rows {
			s.Grown++
		}
	}
	if anew {
		s.rest = now.Add(10 * time.Since(began))
		return true, r.replace(old, s)
	}
	return true, nil
}

// sight notes when the last step of a file without times was written. A file that was read anew goes on with the clock of before.
func (r *Run) sight(old, s *source, written time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if old != nil && s != old {
		s.Clock = old.Clock
	}
	last := math.Inf(-1)
	for i := range s.Keys {
		if !math.IsNaN(s.Keys[i].All.Wall) {
			s.Clock = nil
			return
		}
		last = max(last, s.Keys[i].All.To)
	}
	if !math.IsInf(last, 0) {
		s.Clock.see(last, float64(written.UnixNano())/1e9)
	}
}

// store writes what a source has waiting into its columns.
func (r *Run) store(s *source) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.pending)) {
		points := s.pending[name]
		delete(s.pending, name)
		k := s.key(name)
		if k.Column == 0 {
			r.next++
			k.Column, r.columns[r.next] = r.next, &column{dir: r.cache, id: r.next}
		}
		if err := r.columns[k.Column].append(points); err != nil {
			return err
		}
		k.sum(points)
	}
	s.waiting = 0
	return nil
}

// replace lets a source that was read anew take the place of the one before.
func (r *Run) replace(old, s *source) error {
	r.mu.Lock()
	r.sources[s.File] = s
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
func (r *Run) Notes() []Note {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var all []Note
	for _, name := range slices.Sorted(maps.Keys(r.sources)) {
		if name != outputFile || !r.measured() {
			all = append(all, r.sources[name].Notes...)
		}
	}
	if r.left > 0 {
		all = append(all, Note{Text: message.New("metrics.too_many_files", "left", r.left, "limit", MaxFiles)})
	}
	return all
}
