package raftlogtest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Forge replaces a string in the newest entry that contains it, in the log of a stopped node, and
// returns the entry's index. The index and term are unchanged, so raft cannot detect the change.
func Forge(log raft.LogStore, old, forged string) (uint64, error) {
	last, err := log.LastIndex()
	if err != nil {
		return 0, err
	}
	var suffix []*raft.Log
	for index := last; ; index-- {
		entry := &raft.Log{}
		if err := log.GetLog(index, entry); err != nil {
			return 0, fmt.Errorf("look for %q in entry %d: %w", old, index, err)
		}
		entry.Extensions = nil // the checksum is recomputed
		suffix = slices.Insert(suffix, 0, entry)
		if bytes.Contains(entry.Data, []byte(old)) {
			entry.Data = bytes.ReplaceAll(entry.Data, []byte(old), []byte(forged))
			return index, errors.Join(log.DeleteRange(index, last), log.StoreLogs(suffix))
		}
	}
}
