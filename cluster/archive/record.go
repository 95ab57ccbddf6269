package archive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm"
)

// record is what a machine knows of the files of one run: of its own, to tell what has changed since it was read; of another's, what it
// has copies of. It lies in DATA/archive/runs/TOKEN_NODE/record.
type record struct {
	Run     runs.Ref `json:"run"`
	Rev     int64    `json:"rev"`   // grows with every change; the run's own machine counts
	Ended   bool     `json:"ended"` // nothing will be added
	Omitted []string `json:"omitted,omitempty"`

	// Older binaries drop the following fields.
	Shape shape `json:"shape,omitzero"`
	// Verdict is set once the run's own machine has checked the final directory.
	Verdict *verdict `json:"verdict,omitempty"`
	// NoRoom is set while the run's own machine cannot store restore points.
	NoRoom bool `json:"no_room,omitempty"`
	// At and Streams are the time of a restore point, and its files that belong to no save.
	At      time.Time `json:"at,omitzero"`
	Streams []string  `json:"streams,omitempty"`

	entries []store.Entry // sorted by path
}

const recordMagic = "cvlabrun1\n"

// encode gives: magic, a line of JSON, the listing, and the BLAKE3 of all that.
func (r *record) encode() ([]byte, error) {
	head, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("write the file record of a run: %w", err)
	}
	list, err := store.EncodeListing(r.entries)
	if err != nil {
		return nil, err
	}
	data := slices.Concat([]byte(recordMagic), head, []byte("\n"), list)
	sum := store.Sum(data)
	return append(data, sum[:]...), nil
}

// decodeRecord believes nothing that encode has not written. Errors wrap store.ErrDamaged.
func decodeRecord(data []byte) (*record, error) {
	end := len(data) - len(store.Digest{})
	if end < 0 || store.Sum(data[:end]) != store.Digest(data[end:]) {
		return nil, fmt.Errorf("read the file record of a run: %w", store.ErrDamaged)
	}
	rest, ok := bytes.CutPrefix(data[:end], []byte(recordMagic))
	head, list, ok2 := bytes.Cut(rest, []byte("\n"))
	if !ok || !ok2 {
		return nil, fmt.Errorf("read the file record of a run: %w", store.ErrDamaged)
	}
	r := &record{}
	err := json.Unmarshal(head, r)
	if err == nil {
		err = checkRun(r.Run)
	}
	if err == nil {
		r.entries, err = store.DecodeListing(list)
	}
	if err != nil {
		return nil, fmt.Errorf("read the file record of a run: %w: %w", store.ErrDamaged, err)
	}
	return r, nil
}

// checkRun refuses a run whose names cannot be a directory's.
func checkRun(r runs.Ref) error {
	plain := func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' }
	if r.Token.IsZero() || r.Node == "" || len(r.Node) > 64 || strings.ContainsFunc(r.Node, plain) || r.Attempt < 0 {
		return fmt.Errorf("%w: not a valid run", fs.ErrInvalid)
	}
	return nil
}

// keyOf names a run in files and in hashes.
func keyOf(r runs.Ref) string { return r.Token.String() + "_" + r.Node }

func parseKey(name string) (token fsm.Token, node string, ok bool) {
	text, node, found := strings.Cut(name, "_")
	token, err := fsm.ParseToken(text)
	return token, node, found && err == nil
}

// entry gives the entry of a path.
func (r *record) entry(path string) (store.Entry, bool) {
	i, ok := slices.BinarySearchFunc(r.entries, path, func(e store.Entry, path string) int { return strings.Compare(e.Path, path) })
	if !ok {
		return store.Entry{}, false
	}
	return r.entries[i], true
}

// put adds or replaces entries.
func (r *record) put(changed ...store.Entry) {
	all := make(map[string]store.Entry, len(r.entries)+len(changed))
	for _, e := range r.entries {
		all[e.Path] = e
	}
	for _, e := range changed {
		all[e.Path] = e
	}
	r.entries = r.entries[:0:0]
	for _, e := range all {
		r.entries = append(r.entries, e)
	}
	slices.SortFunc(r.entries, func(a, b store.Entry) int { return strings.Compare(a.Path, b.Path) })
}

// keep removes the entries of files that are gone.
func (r *record) keep(still func(path string) bool) {
	r.entries = slices.DeleteFunc(slices.Clone(r.entries), func(e store.Entry) bool { return !still(e.Path) })
}

// catalog stores the records and tails of runs on this machine's disk.
type catalog struct {
	dir    string
	self   string
	store  *store.Store
	logger *slog.Logger

	full atomic.Bool // nothing more is taken for now
	// room is the size in bytes of the largest restore point that fits, or 0 if it is unknown.
	room atomic.Int64
	// garbage estimates the bytes of replaced restore points since the last pruning.
	garbage atomic.Int64
	// recalled returns once revs and tailed are filled. With years of runs that takes seconds, for which the start of a node does not wait.
	recalled func()

	mu     sync.Mutex
	revs   revTable
	taken  map[string]bool // runs whose copy somebody changes
	tailed map[string]bool // directories that may have tails
}

func (c *catalog) makeDirs() error {
	for _, dir := range []string{treesDir(c.dir), c.runsDir()} {
		if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	return nil
}

func (c *catalog) runsDir() string { return filepath.Join(c.dir, "runs") }

func (c *catalog) runDir(r runs.Ref) string { return filepath.Join(c.runsDir(), keyOf(r)) }

// readRecord reads what is kept of a run here. A damaged one is put aside: its files come again.
func (c *catalog) readRecord(run runs.Ref) (*record, error) {
	name := filepath.Join(c.runDir(run), recordFile)
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("read the file record of attempt %s: %w", run.Token, err)
	}
	r, err := decodeRecord(data)
	if err == nil && keyOf(r.Run) != keyOf(run) {
		err = fmt.Errorf("%w: it belongs to another run", store.ErrDamaged)
	}
	if err != nil {
		c.logger.Warn("quarantined the damaged file record of a run; it will be restored from other machines", "file", name, "error", err)
		c.noteGone(run)
		return nil, errors.Join(fs.ErrNotExist, os.Rename(name, name+".damaged"))
	}
	return r, nil
}

// recordOf is readRecord, with an empty one where nothing is kept yet.
func (c *catalog) recordOf(run runs.Ref) (*record, error) {
	r, err := c.readRecord(run)
	if errors.Is(err, fs.ErrNotExist) {
		return &record{Run: run}, nil
	}
	return r, err
}

// writeRecord replaces a record as a whole. The record of a copy is durable when it returns, with
// its chunks. The record of an own run only saves work: it is rebuilt from the files.
func (c *catalog) writeRecord(r *record) error {
	c.recalled()
	if err := c.writeAs(recordFile, r, r.Run.Node != c.self); err != nil {
		return err
	}
	c.note(r)
	return nil
}

// writeAs replaces the record or the restore point of a run.
func (c *catalog) writeAs(file string, r *record, durable bool) error {
	data, err := r.encode()
	if err != nil {
		return err
	}
	dir := c.runDir(r.Run)
	name := filepath.Join(dir, file)
	if !durable {
		if err = os.MkdirAll(dir, 0o700); err == nil {
			err = atomicfile.WriteCached(name, data, 0o600)
		}
	} else if err = errors.Join(c.store.Sync(), atomicfile.MkdirAll(dir, 0o700)); err == nil {
		err = atomicfile.Write(name, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the file record of a run: %w", err)
	}
	return nil
}

// check forgets those files of a run whose chunks are not here, so that they are sent again.
func (c *catalog) check(run runs.Ref) error {
	r, err := c.readRecord(run)
	if err != nil {
		return err
	}
	pins := c.store.Pin()
	defer pins.Release()
	lost := 0
	r.keep(func(path string) bool {
		e, _ := r.entry(path)
		if e.Dropped || run.Node == c.self || whole(c.store, e.Content, pins) == nil {
			return true
		}
		lost++
		return false
	})
	if lost == 0 {
		return nil
	}
	c.logger.Warn("local copies were lost or damaged; they will be restored from other machines", "token", run.Token, "files", lost)
	r.Rev, r.Ended, r.Verdict = 1, false, nil
	return c.writeRecord(r)
}

// recall reads what is kept of some runs. Nothing may change their copies meanwhile; see catalog.recalled.
func (c *catalog) recall(list []runs.Ref) {
	for _, run := range list {
		r, err := c.readRecord(run) // without one there are only tails
		_, noTails := os.Lstat(c.tailsDir(run))
		c.mu.Lock()
		if err == nil {
			c.revs.set(r)
		}
		if noTails == nil {
			c.tailed[c.tailsDir(run)] = true
		}
		c.mu.Unlock()
	}
}

// allRuns lists the runs of which anything is here, with no more than their names say.
func (c *catalog) allRuns() ([]runs.Ref, error) {
	dirs, err := os.ReadDir(c.runsDir())
	if err != nil {
		return nil, fmt.Errorf("list file records: %w", err)
	}
	var list []runs.Ref
	for _, d := range dirs {
		if token, node, ok := parseKey(d.Name()); ok {
			list = append(list, runs.Ref{Token: token, Node: node})
		}
	}
	return list, nil
}

// keptRuns lists those of other machines.
func (c *catalog) keptRuns() ([]runs.Ref, error) {
	list, err := c.allRuns()
	list = slices.DeleteFunc(list, func(r runs.Ref) bool { return r.Node == c.self })
	for i, r := range list {
		if known := c.revOf(r).Run; known != (runs.Ref{}) { // else there are only tails
			list[i] = known
		}
	}
	return list, err
}

// take gives a run to one who changes its copy here; no two may at once.
func (c *catalog) take(run runs.Ref) bool {
	c.recalled()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.taken[keyOf(run)] {
		return false
	}
	c.taken[keyOf(run)] = true
	return true
}

func (c *catalog) release(run runs.Ref) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.taken, keyOf(run))
}

// whole says whether all chunks of some content are here.
func whole(s *store.Store, c store.Content, pins *store.Pins) error {
	parts, err := s.Parts(c)
	if err != nil {
		return err
	}
	lacks, err := s.Lacks(store.Digests(parts), pins)
	if i := slices.Index(lacks, true); i >= 0 {
		return fmt.Errorf("chunk %s: %w", parts[i].Digest, store.ErrMissing)
	}
	return err
}

// rev says how new a copy is.
type rev struct {
	Run   runs.Ref `json:"run,omitzero"`
	Rev   int64    `json:"rev"` // 0: there is none
	Ended bool     `json:"ended"`
}

// revTable has the rev of every run that is kept here. It grows with the years, so it holds no text of its own.
type revTable map[revKey]revValue

type revKey struct {
	token fsm.Token
	node  unique.Handle[string]
}

type revValue struct {
	experiment uint64
	rev        int64
	attempt    int
	ended      bool
}

func revKeyOf(run runs.Ref) revKey { return revKey{run.Token, unique.Make(run.Node)} }

func (v revValue) of(k revKey) rev {
	return rev{runs.Ref{Token: k.token, Experiment: v.experiment, Attempt: v.attempt, Node: k.node.Value()}, v.rev, v.ended}
}

// get gives the zero rev where there is none.
func (t revTable) get(run runs.Ref) rev {
	k := revKeyOf(run)
	if v, kept := t[k]; kept {
		return v.of(k)
	}
	return rev{}
}

func (t revTable) set(r *record) {
	t[revKeyOf(r.Run)] = revValue{r.Run.Experiment, r.Rev, r.Run.Attempt, r.Ended}
}

func (t revTable) remove(run runs.Ref) { delete(t, revKeyOf(run)) }

func (t revTable) all() iter.Seq[rev] {
	return func(yield func(rev) bool) {
		for k, v := range t {
			if !yield(v.of(k)) {
				return
			}
		}
	}
}

// note remembers how new a copy is that was just written, so that nobody reads a record to find out.
func (c *catalog) note(r *record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.revs.set(r)
}

// noteGone remembers that there is no copy of a run any more.
func (c *catalog) noteGone(run runs.Ref) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.revs.remove(run)
}

func (c *catalog) revOf(run runs.Ref) rev {
	c.recalled()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.revs.get(run)
}

// allRevs returns a snapshot of the revisions of all runs that are stored here.
func (c *catalog) allRevs() revTable {
	c.recalled()
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.revs)
}
