//go:build full

package nodetest_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// shipFiles ships files given as alternating names and contents, sorted by name.
func shipFiles(t *testing.T, m *nodetest.Node, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	var s api.CodeSnapshot
	for i := 0; i < len(files); i += 2 {
		content := []byte(files[i+1])
		s.Files = append(s.Files, api.CodeFile{Path: files[i], Size: int64(len(content)), SHA256: fmt.Sprintf("%x", sha256.Sum256(content))})
		if err := os.WriteFile(filepath.Join(dir, files[i]), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sent, err := m.Client().ShipCode(t.Context(), s, func(f api.CodeFile) (*os.File, error) { return os.Open(filepath.Join(dir, f.Path)) })
	if err != nil {
		t.Fatal(err)
	}
	return sent.Digest
}

// storedBytes returns the size of a machine's archive and uploads.
func storedBytes(m *nodetest.Node) (sum int64) {
	for _, dir := range []string{"archive", "uploads"} {
		_ = filepath.Walk(filepath.Join(m.DataDir(), dir), func(_ string, info fs.FileInfo, err error) error {
			if err == nil { // files vanish while they are counted
				sum += info.Size()
			}
			return nil
		})
	}
	return sum
}

func TestShippedCodeCountsAndIsDeleted(t *testing.T) {
	needs.Slow(t)
	const size = 8 << 20
	lab := nodetest.Start(t, 2)
	ctx := t.Context()
	m := lab.Nodes[0]
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	submit := func(code string) (api.Added, error) {
		return m.Client().Add(ctx, api.AddRequest{Command: []string{"sh", "t.sh"}, Code: code})
	}
	run := func(added api.Added, err error) uint64 {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return m.WaitStatus(added.Experiments[0].ID, fsm.Completed).ID
	}
	small := run(submit(shipFiles(t, m, "t.sh", "echo small")))
	first := run(submit(shipFiles(t, m, "blob", string(data), "t.sh", "echo 1")))
	edited := shipFiles(t, m, "blob", string(data), "t.sh", "echo 2")
	ids := []uint64{small, first, run(submit(edited))}

	limits, err := m.Client().Limits(ctx)
	code := uint64(0)
	for _, l := range limits.Limits {
		code += l.DiskParts.Code
	}
	if err != nil || code < size || code > size+1000 {
		t.Fatalf("code counts as %d bytes, want about %d: %v", code, size, err)
	}
	m.Propose("admin", &fsm.SetLimit{Limit: fsm.Limit{Disk: new(int64(size / 2))}})
	if _, err := submit(edited); err == nil || !strings.Contains(err.Error(), "shipped code") {
		t.Fatalf("a submission over the limit: %v", err)
	}

	deleted, err := m.Client().Delete(ctx, api.DeleteRequest{IDs: ids})
	if err != nil || deleted.CodeBytes != code || deleted.Bytes < code {
		t.Fatalf("deleted %+v, %v", deleted, err)
	}
	for _, m := range lab.Nodes {
		until(t, m.Name()+" to free the code", func(context.Context) bool { return storedBytes(m) < size/2 })
	}
	if _, err := m.Client().Rerun(ctx, first, api.RerunRequest{}); err == nil || !strings.Contains(err.Error(), "--code") {
		t.Errorf("a rerun of deleted code: %v", err)
	}
	run(m.Client().Rerun(ctx, small, api.RerunRequest{}))
	run(submit(shipFiles(t, m, "blob", string(data), "t.sh", "echo 1")))
}

func TestDatasetCopiesCountAsDiskUsage(t *testing.T) {
	const size = 1 << 20
	lab, _ := withStorageNode(t, func(*node.Options) {})
	c := lab.Nodes[0].Client()
	ctx := t.Context()
	dir := t.TempDir()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	wantUsed := func(want uint64) {
		t.Helper()
		until(t, fmt.Sprint("datasets to use ", want, " bytes"), func(ctx context.Context) bool {
			limits, err := c.Limits(ctx)
			used := uint64(0)
			for _, l := range limits.Limits {
				used += l.DiskParts.Datasets
			}
			return err == nil && used == want
		})
	}
	register := func(scan api.Scan, err error) {
		t.Helper()
		must(nil, err)
		must(c.AwaitScan(ctx, scan, func(api.Scan) {}))
	}
	must(nil, os.WriteFile(filepath.Join(dir, "train"), make([]byte, size), 0o644))
	register(c.AddDataset(ctx, api.DatasetRequest{Name: "pets", Path: dir}))
	wantUsed(0)
	must(nil, os.WriteFile(filepath.Join(dir, "val"), make([]byte, size/2), 0o644))
	must(c.SyncDataset(ctx, "pets", api.DatasetCopies{Nodes: []string{"m2"}}))
	wantUsed(size)
	register(c.UpdateDataset(ctx, "pets", api.DatasetUpdate{}))
	must(c.SyncDataset(ctx, "pets", api.DatasetCopies{Nodes: []string{"m2"}}))
	wantUsed(size + size/2)
	must(c.RemoveDataset(ctx, "pets"))
	wantUsed(0)
}
