package raftlog

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func TestAGapInTheLogIsDamageUnlessASnapshotCoversIt(t *testing.T) {
	for snapshot, refusal := range map[uint64]string{29: "", 20: "entries 21 to 29 are in neither the log nor an intact snapshot"} {
		dir := t.TempDir()
		must(t, Create(dir, Beginning{Term: 1, Snapshot: raft.SnapshotMeta{Index: snapshot, Term: 1}, State: raft.SnapshotSink.Close}))
		db, err := openStore(filepath.Join(dir, logFile))
		must(t, err)
		for _, index := range []uint64{1, 2, 30, 31} { // as older binaries wrote them
			entry := &raft.Log{Index: index, Term: 1}
			entry.Extensions = addEntrySum(entry)
			must(t, db.StoreLog(entry))
		}
		must(t, db.Close())
		l, err := openDir(dir, true)
		if refusal == "" {
			must(t, err)
			must(t, l.Close())
		} else if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), refusal) {
			t.Errorf("opened with %v, want %q", err, refusal)
		}
	}
}
