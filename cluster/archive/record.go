package archive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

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

	entries []store.Entry // sorted by path
}

const recordMagic = "cvlabrun1\n"

// encode gives: magic, a line of JSON, the listing, and the BLAKE3 of all that.
func (r *record) encode() ([]byte, error) {
	head, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("write down a run's files: %w", err)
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
		return nil, fmt.Errorf("read what is kept of a run: %w", store.ErrDamaged)
	}
	rest, ok := bytes.CutPrefix(data[:end], []byte(recordMagic))
	head, list, ok2 := bytes.Cut(rest, []byte("\n"))
	if !ok || !ok2 {
		return nil, fmt.Errorf("read what is kept of a run: %w", store.ErrDamaged)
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
		return nil, fmt.Errorf("read what is kept of a run: %w: %w", store.ErrDamaged, err)
	}
	return r, nil
}

// checkRun refuses a run whose names cannot be a directory's.
func checkRun(r runs.Ref) error {
	plain := func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' }
	if r.Token.IsZero() || r.Node == "" || len(r.Node) > 64 || strings.ContainsFunc(r.Node, plain) || r.Attempt < 0 {
		return fmt.Errorf("%w: that is no run", fs.ErrInvalid)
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

func (a *Archive) runsDir() string { return filepath.Join(a.o.Dir, "runs") }

func (a *Archive) runDir(r runs.Ref) string { return filepath.Join(a.runsDir(), keyOf(r)) }

// readRecord reads what is kept of a run here. A damaged one is put aside: its files come again.
func (a *Archive) readRecord(run runs.Ref) (*record, error) {
	name := filepath.Join(a.runDir(run), "record")
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("read what is kept of attempt %s: %w", run.Token, err)
	}
	r, err := decodeRecord(data)
	if err == nil && keyOf(r.Run) != keyOf(run) {
		err = fmt.Errorf("%w: it is another run's", store.ErrDamaged)
	}
	if err != nil {
		a.o.Logger.Warn("what is kept of a run is damaged and put aside; it comes again from other machines", "file", name, "error", err)
		a.noteGone(run)
		return nil, errors.Join(fs.ErrNotExist, os.Rename(name, name+".damaged"))
	}
	return r, nil
}

// recordOf is readRecord, with an empty one where nothing is kept yet.
func (a *Archive) recordOf(run runs.Ref) (*record, error) {
	r, err := a.readRecord(run)
	if errors.Is(err, fs.ErrNotExist) {
		return &record{Run: run}, nil
	}
	return r, err
}

// writeRecord replaces a record as a whole. The record of a copy is durable when it returns, with
// its chunks. The record of an own run only saves work: it is rebuilt from the files.
func (a *Archive) writeRecord(r *record) error {
	a.recalled()
	data, err := r.encode()
	if err != nil {
		return err
	}
	dir := a.runDir(r.Run)
	name := filepath.Join(dir, "record")
	if r.Run.Node == a.o.Self {
		if err = os.MkdirAll(dir, 0o700); err == nil {
			err = atomicfile.WriteCached(name, data, 0o600)
		}
	} else if err = errors.Join(a.store.Sync(), atomicfile.MkdirAll(dir, 0o700)); err == nil {
		err = atomicfile.Write(name, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write down a run's files: %w", err)
	}
	a.note(r)
	return nil
}

// check forgets those files of a run whose chunks are not here, so that they are sent again.
func (a *Archive) check(run runs.Ref) error {
	r, err := a.readRecord(run)
	if err != nil {
		return err
	}
	pins := a.store.Pin()
	defer pins.Release()
	lost := 0
	r.keep(func(path string) bool {
		e, _ := r.entry(path)
		if e.Dropped || run.Node == a.o.Self || a.whole(e.Content, pins) == nil {
			return true
		}
		lost++
		return false
	})
	if lost == 0 {
		return nil
	}
	a.o.Logger.Warn("copies were lost or damaged here; they come again from other machines", "token", run.Token, "files", lost)
	r.Rev, r.Ended = 1, false
	return a.writeRecord(r)
}

// recall reads what is kept of some runs. Nothing may change their copies meanwhile; see Archive.recalled.
func (a *Archive) recall(list []runs.Ref) {
	for _, run := range list {
		r, err := a.readRecord(run) // without one there are only tails
		_, noTails := os.Lstat(a.tailsDir(run))
		a.mu.Lock()
		if err == nil {
			a.revs.set(r)
		}
		if noTails == nil {
			a.tailed[a.tailsDir(run)] = true
		}
		a.mu.Unlock()
	}
}

// allRuns lists the runs of which anything is here, with no more than their names say.
func (a *Archive) allRuns() ([]runs.Ref, error) {
	dirs, err := os.ReadDir(a.runsDir())
	if err != nil {
		return nil, fmt.Errorf("list what is kept: %w", err)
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
func (a *Archive) keptRuns() ([]runs.Ref, error) {
	list, err := a.allRuns()
	list = slices.DeleteFunc(list, func(r runs.Ref) bool { return r.Node == a.o.Self })
	for i, r := range list {
		if known := a.revOf(r).Run; known != (runs.Ref{}) { // else there are only tails
			list[i] = known
		}
	}
	return list, err
}

// take gives a run to one who changes its copy here; no two may at once.
func (a *Archive) take(run runs.Ref) bool {
	a.recalled()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.taken[keyOf(run)] {
		return false
	}
	a.taken[keyOf(run)] = true
	return true
}

func (a *Archive) release(run runs.Ref) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.taken, keyOf(run))
}
