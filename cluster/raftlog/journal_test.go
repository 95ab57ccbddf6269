package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// failer is the common subset of *testing.T and *rapid.T.
type failer interface {
	Helper()
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

func must(t failer, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func openDir(dir string, member bool) (*Log, error) {
	return Open(Options{
		Dir: dir, Member: member, MakeRoom: func() bool { return false },
		Logger: slog.New(slog.DiscardHandler),
	})
}

func letterEntry(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Data: bytes.Repeat([]byte{'a' + byte(index-1)}, 20)}
}

// journalOf returns the start of a journal with one record for each entry from first to last.
func journalOf(t failer, first, last uint64) []byte {
	t.Helper()
	marker := []byte("\x01marker\xff")
	content := binary.BigEndian.AppendUint64(bytes.Clone(marker), uint64(recordSum(marker)))
	for index := first; index <= last; index++ {
		entry := letterEntry(index)
		entry.Extensions = addEntrySum(entry)
		var body []byte
		must(t, codec.NewEncoderBytes(&body, &codec.MsgpackHandle{}).Encode([]*raft.Log{entry}))
		content = binary.BigEndian.AppendUint32(append(content, marker...), uint32(len(body)))
		content = append(binary.BigEndian.AppendUint32(content, recordSum(body)), body...)
	}
	return content
}

func padJournal(start []byte) []byte {
	content := make([]byte, journalSize)
	copy(content, start)
	return content
}

// journaledLog returns a directory as release e41a3922 leaves it when killed. It has ten entries,
// of which only the first is in raft.db.
func journaledLog(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	l, err := openDir(dir, false)
	must(t, err)
	defer func() { must(t, l.Close()) }()
	must(t, l.Entries.SetUint64([]byte(currentTerm), 1), l.Entries.StoreLog(letterEntry(1)))
	must(t, os.WriteFile(filepath.Join(dir, journalName), padJournal(journalOf(t, 2, 10)), 0o600))
	l.Last.reach(10)
	return killed(t, dir, t.TempDir())
}

// killed copies the files of an open log, to simulate kill -9.
func killed(t failer, dir, to string) string {
	t.Helper()
	must(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

func TestTheLogIsTheSameAfterAKillAtAnyStep(t *testing.T) {
	needs.Slow(t)
	base := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		home, err := os.MkdirTemp(base, "")
		must(t, err)
		defer os.RemoveAll(home)
		dir := filepath.Join(home, "first")
		l, err := openDir(dir, false)
		must(t, err)
		defer func() { must(t, l.Close()) }()
		must(t, l.Entries.SetUint64([]byte(currentTerm), 1000))
		var want []*raft.Log
		term := uint64(1)
		for range rapid.IntRange(1, 16).Draw(t, "steps") {
			switch step := rapid.SampledFrom([]string{"store", "store", "store", "store", "overwrite", "flush", "kill", "kill"}).Draw(t, "step"); {
			case step == "flush":
				l.Flush()
			case step == "overwrite" && len(want) > 0: // as a new leader does
				keep := rapid.IntRange(0, len(want)-1).Draw(t, "keep")
				must(t, l.Entries.DeleteRange(uint64(keep+1), uint64(len(want))))
				want = want[:keep]
				term++
			case step == "kill":
				next, err := os.MkdirTemp(home, "")
				must(t, err)
				dir = killed(t, dir, next)
				must(t, l.Close())
				l, err = openDir(dir, true)
				must(t, err)
			default:
				shape := rapid.SampledFrom([][2]int{{1, 0}, {1, 100}, {3, 100}, {256, 1}, {1, 256 << 10}}).Draw(t, "entries and bytes")
				for range shape[0] {
					want = append(want, &raft.Log{Index: uint64(len(want) + 1), Term: term, Data: bytes.Repeat([]byte{byte(len(want))}, shape[1])})
				}
				must(t, l.Entries.StoreLogs(want[len(want)-shape[0]:]))
			}
			if last, err := l.Entries.LastIndex(); last != uint64(len(want)) {
				t.Fatalf("the log ends with entry %d instead of %d, %v", last, len(want), err)
			}
			for _, w := range want {
				var got raft.Log
				if err := l.Entries.GetLog(w.Index, &got); err != nil || got.Term != w.Term || !bytes.Equal(got.Data, w.Data) {
					t.Fatalf("entry %d has term %d and %d bytes instead of %d and %d, %v", w.Index, got.Term, len(got.Data), w.Term, len(w.Data), err)
				}
			}
		}
	})
}

func TestOnlyTheNewestRecordMayBeTornByAPowerCut(t *testing.T) {
	dir := journaledLog(t)
	for _, c := range []struct {
		story    string
		entry    string // the entry to corrupt
		powerCut bool
		refusal  string
	}{
		{"the newest after a power cut", "j", true, ""},
		{"the newest after kill -9", "j", false, "ends with entry 9, but previously had 10"},
		{"an earlier one after a power cut", "e", true, "journal is damaged (entry 5 is missing)"},
	} {
		t.Run(c.story, func(t *testing.T) {
			dir := killed(t, dir, t.TempDir())
			path := filepath.Join(dir, journalName)
			content, err := os.ReadFile(path)
			must(t, err, os.WriteFile(path, bytes.Replace(content, bytes.Repeat([]byte(c.entry), 20), make([]byte, 20), 1), 0o600))
			if c.powerCut { // a power cut invalidates the last-index file
				must(t, os.Remove(filepath.Join(dir, "watermark")))
			}
			saved, err := Salvage(t.Context(), dir)
			if must(t, err); len(saved.Entries) != 9 {
				t.Errorf("%d entries can be saved, want all the 9 others", len(saved.Entries))
			}
			l, err := openDir(dir, true)
			if c.refusal != "" {
				if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), c.refusal) {
					t.Fatalf("opened with %v, want %q", err, c.refusal)
				}
				return
			}
			must(t, err)
			if last, err := l.Entries.LastIndex(); last != 9 {
				t.Errorf("the log ends with entry %d, %v", last, err)
			}
			must(t, l.Close())
		})
	}
}

func TestAFlippedBitInTheJournalCostsAtMostItsNewestRecord(t *testing.T) {
	start := journalOf(t, 2, 10)
	content := padJournal(start)
	for at := range start {
		content[at] ^= 1 << (at % 8)
		if entries, err := parseJournal(content, 1); err == nil && len(entries) < 8 {
			t.Fatalf("with a flipped bit in byte %d, %d of 9 entries are read without an error", at, len(entries))
		}
		content[at] ^= 1 << (at % 8)
	}
}

func TestTheJournalIsMovedToRaftDB(t *testing.T) {
	dir := journaledLog(t)
	path := filepath.Join(dir, journalName)
	content, err := os.ReadFile(path)
	must(t, err)
	for range 2 { // round 2: a crash just before the removal
		must(t, os.WriteFile(path, content, 0o600))
		l, err := openDir(dir, true)
		must(t, err)
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the journal is still there: %v", err)
		}
		for index := uint64(1); index <= 10; index++ {
			var got raft.Log
			if must(t, l.Entries.GetLog(index, &got)); !bytes.Equal(got.Data, letterEntry(index).Data) {
				t.Errorf("entry %d is %q", index, got.Data)
			}
		}
		must(t, l.Close())
	}
}

func FuzzJournal(f *testing.F) {
	f.Add(journalOf(f, 1, 3), uint64(1))
	f.Fuzz(func(t *testing.T, start []byte, last uint64) {
		content := padJournal(start)
		entries, err := parseJournal(content, last)
		for i, e := range entries {
			if err == nil && e.Index != last+uint64(i+1) {
				t.Fatalf("entry %d follows %d without an error", e.Index, last+uint64(i))
			}
		}
	})
}
