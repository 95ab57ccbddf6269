//go:build full

package snapshot

import (
	"bytes"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

func FuzzRecord(f *testing.F) {
	r := &Snapshot{Run: runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 2}, Experiment: 1, Attempt: 1, Node: "a"}, Rev: 5, Entries: []store.Entry{{Path: "a/b", Mode: 0o644, Stamp: 7}}}
	data, err := r.Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data[:len(data)-32])
	f.Fuzz(func(t *testing.T, data []byte) {
		sum := store.Sum(data) // a wrong sum is refused at once
		r, err := Decode(append(bytes.Clone(data), sum[:]...))
		if err != nil {
			return
		}
		if _, err := r.Encode(); err != nil {
			t.Errorf("what was read cannot be written: %v", err)
		}
	})
}
