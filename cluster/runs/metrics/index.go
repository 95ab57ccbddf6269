package metrics

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// indexFile changes whenever the records or what the readers produce change. A binary that does not
// find its own index rebuilds the columns.
const indexFile = "index-8"

// index describes the columns of a Run.
type index struct {
	Next    int              `json:"next"`
	Sources []*source        `json:"sources"`
	Rules   []string         `json:"rules,omitempty"`
	Clocks  map[string]clock `json:"clocks,omitempty"`
	Output  Section          `json:"output,omitzero"`
	// Boot is the boot during which the columns were written or last verified.
	Boot string `json:"boot"`
}

// readIndex reads a line with a checksum, and the JSON after it.
func readIndex(name string, into any) error {
	data, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if len(data) < 9 || string(data[:8]) != fmt.Sprintf("%08x", crc32.ChecksumIEEE(data[9:])) || json.Unmarshal(data[9:], into) != nil {
		return errDamaged
	}
	return nil
}

func writeIndex(dir string, content any) error {
	data, err := json.Marshal(content)
	if err != nil {
		return fmt.Errorf("save metrics: %w", err)
	}
	data = append(fmt.Appendf(nil, "%08x\n", crc32.ChecksumIEEE(data)), data...)
	// Not synced: what a power cut takes is read again from the run's files.
	if err := errors.Join(os.MkdirAll(dir, 0o700), atomicfile.WriteCached(filepath.Join(dir, indexFile), data, 0o600)); err != nil {
		return fmt.Errorf("save metrics: %w", err)
	}
	return nil
}

func (r *Run) load() error {
	var x index
	if err := readIndex(filepath.Join(r.cache, indexFile), &x); err != nil {
		return err
	}
	boot := proc.BootID()
	r.next = x.Next
	r.selection.Output = x.Output
	r.setRules(x.Rules)
	maps.Copy(r.clocks, x.Clocks)
	for _, src := range x.Sources {
		r.sources[src.File] = src
		for _, k := range src.Keys {
			c := &column{dir: r.cache, id: k.Column, n: k.N, checksum: k.Checksum}
			if err := c.reopen(x.Boot != boot); err != nil {
				return err
			}
			r.columns[k.Column] = c
		}
	}
	if x.Boot != boot {
		_ = r.save() // otherwise they are verified again
	}
	return nil
}

func (r *Run) save() error {
	x := index{Next: r.next, Rules: r.rules, Clocks: r.clocks, Output: r.selection.Output, Boot: proc.BootID()}
	for _, name := range slices.Sorted(maps.Keys(r.sources)) {
		x.Sources = append(x.Sources, r.sources[name])
	}
	return writeIndex(r.cache, x)
}

// rescueClocks takes the clocks from the index of an earlier release, which kept them nowhere else.
func (r *Run) rescueClocks() {
	names, _ := filepath.Glob(filepath.Join(r.cache, "index*")) // the pattern is valid
	for _, name := range names {
		var old struct {
			Sources []struct {
				File  string `json:"file"`
				Clock clock  `json:"clock"`
			} `json:"sources"`
		}
		_ = readIndex(name, &old) // a damaged one has none
		for _, s := range old.Sources {
			if len(s.Clock) > 0 {
				r.clocks[s.File] = s.Clock
			}
		}
	}
}

// Reset makes the next Update read all files again. The times of values stay, and so does the past
// until Continue replaces it, because neither may be in any file any more.
func (r *Run) Reset() error {
	r.updating.Lock()
	defer r.updating.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.sources)
	maps.DeleteFunc(r.columns, func(id int, _ *column) bool { return id > 0 })
	if r.past != nil {
		r.past.Tag = ""
	}
	r.version++
	files, _ := os.ReadDir(r.cache) // it may not exist
	for _, f := range files {
		if name := filepath.Join(r.cache, f.Name()); name != r.pastDir() {
			if err := os.RemoveAll(name); err != nil {
				return fmt.Errorf("drop derived metrics: %w", err)
			}
		}
	}
	if len(r.clocks) == 0 {
		return nil
	}
	return r.save()
}
