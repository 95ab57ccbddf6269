package codestore

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
)

// purgeLab is a store whose state has one machine.
type purgeLab struct {
	*testing.T
	store *Store
	state *fsm.State
}

func newPurgeLab(t *testing.T) *purgeLab {
	l := &purgeLab{T: t, store: newCode(t), state: fsm.New()}
	l.store.View = l.state.View
	l.apply(&fsm.Found{Cluster: "c", Version: fsm.Newest, Node: fsm.Node{ID: "a", Name: "a", CPUSlots: 1}})
	return l
}

func (l *purgeLab) apply(c fsm.Command) fsm.Result {
	l.Helper()
	data, err := fsm.Encode(fsm.Entry{By: "ana", At: time.Unix(1e9, 0), Command: c})
	fixture.Must(l.T, err)
	r, err := l.state.Apply(l.state.Index()+1, data)
	if err != nil || r.Refused() {
		l.Fatalf("%s: %v %s", c.Kind(), err, r.Message)
	}
	return r
}

// upload sends the missing files of a snapshot with the given contents.
func (l *purgeLab) upload(contents ...string) api.CodeSnapshot {
	var s api.CodeSnapshot
	bySum := map[string]string{}
	for i, content := range contents {
		s.Files = append(s.Files, api.CodeFile{Path: string(rune('a' + i)), SHA256: fixture.Digest(content), Size: int64(len(content))})
		bySum[fixture.Digest(content)] = content
	}
	gaps, err := l.store.Lacks(l.Context(), s)
	fixture.Must(l.T, err)
	for _, gap := range gaps {
		fixture.Must(l.T, l.store.Take(l.Context(), gap.SHA256, 0, strings.NewReader(bySum[gap.SHA256])))
	}
	return s
}

func (l *purgeLab) keep(s api.CodeSnapshot) string {
	l.Helper()
	digest, err := l.store.Keep(l.Context(), s)
	fixture.Must(l.T, err)
	return digest
}

func (l *purgeLab) runAndDelete(digest string) {
	ids := l.apply(&fsm.Submit{Spec: fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceCPU}, Code: digest, CodeBytes: fsm.SmallCode + 1}}).Experiments
	token := l.apply(&fsm.Assign{Experiment: ids[0], Node: "a"}).Token
	l.apply(&fsm.Start{Token: token, Node: "a", BootID: "boot"})
	l.apply(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted})
	l.apply(&fsm.DeleteFiles{Experiments: ids})
}

func (l *purgeLab) wantPurged(want int) {
	l.Helper()
	if n, err := l.store.Purge(l.Context()); err != nil || n != want {
		l.Fatalf("Purge = %d, %v; want %d", n, err, want)
	}
}

func TestPurgeFreesArchiveAndUploads(t *testing.T) {
	l := newPurgeLab(t)
	data := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	other := l.keep(l.upload("print(1)"))
	digest := l.keep(l.upload("print(1)", string(data)))
	l.wantPurged(0)
	l.runAndDelete(digest)
	l.wantPurged(1)

	left := int64(0)
	fixture.Must(t, filepath.Walk(filepath.Dir(l.store.Dir), func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			left += info.Size()
		}
		return err
	}))
	if _, err := l.store.Snapshot(t.Context(), digest); !errors.Is(err, fs.ErrNotExist) || left > 2<<20 {
		t.Errorf("%d bytes remain, and reading the snapshot returns %v", left, err)
	}
	fixture.Must(t, l.store.Unpack(t.Context(), other, filepath.Join(t.TempDir(), "other")))
}

func TestPurgeSparesSubmissionsInProgress(t *testing.T) {
	l := newPurgeLab(t)
	digest := l.keep(l.upload("shared", "old"))
	l.runAndDelete(digest)
	l.keep(l.upload("shared", "old"))
	l.wantPurged(0) // shipped again, and not submitted yet

	l.runAndDelete(digest)
	next := l.upload("shared", "new")
	l.wantPurged(1)
	if _, err := os.Stat(filepath.Join(l.store.Dir, fixture.Digest("old"))); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the upload of a deleted snapshot: %v", err)
	}
	l.keep(next)
}
