package cluster

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/recovery"
)

// The lab has burnt down, and what is left is a file. On a new machine everything that was in it is there again.
func TestABackupBecomesACluster(t *testing.T) {
	t.Parallel()
	m := newMachine(t, "burnt")
	m.start(found("lab"))
	submit(t, m, "a")
	submit(t, m, "b")
	var backup bytes.Buffer
	if err := m.member.State().View().Write(&backup); err != nil {
		t.Fatal(err)
	}
	m.stop()

	fresh := newMachine(t, "fresh")
	id, _, err := mesh.LoadOrCreateIdentity(filepath.Join(fresh.dir, "identity.pem"))
	if err != nil {
		t.Fatal(err)
	}
	o := recovery.RecoverOptions{Dir: fresh.dir, Identity: id, Name: fresh.name, Logger: testLog(t, fresh.name)}
	if _, err := recovery.PlanRestore(o, bytes.NewReader(backup.Bytes()[:backup.Len()-10])); err == nil {
		t.Fatal("a backup that was cut off is taken for a whole one")
	}
	r, err := recovery.PlanRestore(o, &backup)
	if err != nil || len(r.Peers) != 1 || r.Peers[0].Name != "burnt" {
		t.Fatalf("plan: %+v, %v", r, err)
	}
	if _, err := r.Carry(time.Now()); err != nil {
		t.Fatal(err)
	}
	fresh.start(again)
	if got := submit(t, fresh, "a"); got != 1 {
		t.Errorf("a repeat of an old request gave %d, want 1", got)
	}
	if got := submit(t, fresh, "c"); got != 3 {
		t.Errorf("the next experiment has number %d, want 3", got)
	}
	fresh.stop()
	if _, err := recovery.PlanRestore(o, &backup); !errors.Is(err, recovery.ErrNotFresh) {
		t.Errorf("restoring over a cluster gave %v, want ErrNotFresh", err)
	}
}
