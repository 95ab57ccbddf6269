package fsm_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

func TestASnapshotOfManyBlocksIsReadOnSeveralCores(t *testing.T) {
	needs.Slow(t)
	l := foundedAs(t, fsm.Newest)
	l.submit(10_000)
	l.ok(&fsm.Cancel{Experiments: l.submit(5000)})
	data := snapshot(t, l.state)
	if len(data) < 3<<20 {
		t.Fatalf("the snapshot has only %d bytes", len(data))
	}
	s := fsm.New()
	if err := s.RestoreWith(bytes.NewReader(data), atOnce); err != nil || digest(s) != digest(l.state) {
		t.Fatalf("it is read as another state: %v", err)
	}
	changed := bytes.Replace(data, []byte(`"name":"p-14000"`), []byte(`"name":"p-14001"`), 1)
	for name, damaged := range map[string][]byte{"cut off": data[:len(data)-100], "changed": changed} {
		if err := s.RestoreWith(bytes.NewReader(damaged), atOnce); !errors.Is(err, fsm.ErrDamagedSnapshot) || digest(s) != digest(l.state) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
