package stall

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

// record is what the watcher knows about an attempt. It is stored with the attempt's records, so
// that it survives a restart of the node.
type record struct {
	Detector detector `json:"detector"`
	// Since is the time of the last progress.
	Since time.Time `json:"since"`
	// Seen holds the last sample of each machine, by node ID.
	Seen map[string]activity `json:"seen"`
	// Captured and Reported record what has been done about the current stall.
	Captured bool `json:"captured,omitempty"`
	Reported bool `json:"reported,omitempty"`
	// EarlyFor is the number of samples with progress for which earlyStacksFile is still kept.
	EarlyFor int `json:"early_for,omitempty"`
}

// Files in the directory of an attempt's records.
const (
	recordFile      = executor.StallFile
	stacksFile      = executor.StacksFile
	earlyStacksFile = executor.EarlyStacksFile
)

// maxFile limits the size of those files.
const maxFile = 32 << 20

// load decodes a file of an attempt's records into v.
func (m *machine) load(token fsm.Token, name string, v any) error {
	f, err := supervisor.OpenRegular(filepath.Join(m.dir(token), name), os.O_RDONLY)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if err := json.NewDecoder(io.LimitReader(f, maxFile)).Decode(v); err != nil {
		return fmt.Errorf("decode %s: %w", name, err)
	}
	return nil
}

// store replaces a file of an attempt's records. It does not sync: no attempt survives a power
// loss.
func (m *machine) store(token fsm.Token, name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode %s: %w", name, err)
	}
	return atomicfile.WriteCached(filepath.Join(m.dir(token), name), data, 0o600)
}
