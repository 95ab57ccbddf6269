package checkpoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// journal records the checkpoints already handled, across daemon restarts. It is stored with the
// records, where no job writes.
type journal struct {
	Handled uint64 `json:"handled"` // renames handled, by the supervisor's count
	Seq     uint64 `json:"seq"`     // number of the last requested publication
	Path    string `json:"path"`    // path of that publication
	Digest  string `json:"digest"`
}

const JournalFile = "published.json"

func (p *publisher) readJournal(ctx context.Context) {
	data, err := os.ReadFile(filepath.Join(p.kept.Records, JournalFile))
	if err == nil {
		err = json.Unmarshal(data, &p.journal)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		// The existing checkpoints are read and published again with higher numbers.
		p.journal = journal{}
		p.complain(ctx, JournalFile, err)
	}
}

func (p *publisher) writeJournal(ctx context.Context) {
	if err := p.storeJournal(); err != nil {
		p.complain(ctx, JournalFile, err)
	}
}

func (p *publisher) storeJournal() error {
	data, err := json.Marshal(p.journal)
	if err != nil {
		return fmt.Errorf("encode the checkpoint journal: %w", err)
	}
	return atomicfile.Write(filepath.Join(p.kept.Records, JournalFile), data, 0o600)
}
