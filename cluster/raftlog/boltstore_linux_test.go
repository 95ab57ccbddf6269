package raftlog

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/hashicorp/raft"
)

func TestDeletedEntriesLeaveTheResidentMemory(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	db, err := openStore(filepath.Join(link, logFile))
	if err != nil {
		t.Fatal(err)
	}
	s := &boltStore{db: db, path: filepath.Join(link, logFile)}
	t.Cleanup(func() { _ = s.close() })
	var entries []*raft.Log
	for i := range uint64(2000) {
		entries = append(entries, &raft.Log{Index: i + 1, Data: make([]byte, 1000)})
	}
	if err := s.StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteRange(1, 1500); err != nil {
		t.Fatal(err)
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	resident := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(filepath.Join(dir, logFile)) + `\n.*?Rss: +(\d+)`).FindSubmatch(smaps)
	if resident == nil || string(resident[1]) != "0" {
		t.Errorf("the file's mapping: %q", resident)
	}
	var e raft.Log
	if err := s.GetLog(1501, &e); err != nil || len(e.Data) != 1000 {
		t.Errorf("the next entry has %d bytes: %v", len(e.Data), err)
	}
}
