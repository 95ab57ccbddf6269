//go:build full

package nodetest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// curator manages datasets through one client.
type curator struct {
	t *testing.T
	*client.Client
}

func (c curator) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// fill creates a directory with one file whose content depends on text.
func (c curator) fill(text string, size int) string {
	c.t.Helper()
	dir := c.t.TempDir()
	c.must(os.WriteFile(filepath.Join(dir, "data.bin"), bytes.Repeat([]byte(text), size/len(text)), 0o644))
	return dir
}

func (c curator) tryAdd(r api.DatasetRequest) (api.Scan, error) {
	scan, err := c.AddDataset(c.t.Context(), r)
	if err != nil {
		return scan, err
	}
	return c.AwaitScan(c.t.Context(), scan, nil)
}

func (c curator) add(name, dir string) api.Scan {
	c.t.Helper()
	scan, err := c.tryAdd(api.DatasetRequest{Name: name, Path: dir, Node: "m1"})
	c.must(err)
	return scan
}

func (c curator) get(name string) api.Dataset {
	c.t.Helper()
	d, err := c.Dataset(c.t.Context(), name)
	c.must(err)
	return d
}

func (c curator) holder(name, node string) api.TreeHolder {
	c.t.Helper()
	all := c.get(name).Versions[0].Holders
	if i := slices.IndexFunc(all, func(h api.TreeHolder) bool { return h.Node == node }); i >= 0 {
		return all[i]
	}
	return api.TreeHolder{}
}

// sync copies a dataset to m2 and returns the outcome.
func (c curator) sync(name string) (h api.TreeHolder) {
	c.t.Helper()
	_, err := c.SyncDataset(c.t.Context(), name, api.DatasetCopies{Nodes: []string{"m2"}})
	c.must(err)
	until(c.t, "the copy of "+name, func(context.Context) bool { h = c.holder(name, "m2"); return h.State != api.HolderCopying })
	return h
}

// wantOnSecond checks which datasets are complete on m2.
func (c curator) wantOnSecond(want ...string) {
	c.t.Helper()
	list, err := c.Datasets(c.t.Context())
	c.must(err)
	var got []string
	for _, d := range list.Datasets {
		if c.holder(d.Ref, "m2").State == api.HolderComplete {
			got = append(got, d.Name)
		}
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("m2 has %v, want %v", got, want)
	}
}

func (c curator) wantRefusal(err error, status int, text string) {
	c.t.Helper()
	if e, ok := errors.AsType[*api.Error](err); !ok || e.Status != status || !strings.Contains(e.Detail, text) {
		c.t.Errorf("got %v, want status %d with %q", err, status, text)
	}
}

func copiesOn(m *nodetest.Node) []string {
	found, _ := filepath.Glob(filepath.Join(m.DataDir(), "trees", "*", "*", "data.bin")) // the pattern is valid
	return found
}

// withStorageNode starts two machines. The second runs nothing, so it adopts no original from the
// disk that both share, and must copy.
func withStorageNode(t *testing.T, change func(*node.Options)) (*nodetest.Lab, curator) {
	t.Helper()
	lab := nodetest.Start(t, 2, func(i int, o *node.Options) {
		if i == 1 {
			o.NoExec = true
			change(o)
		}
	})
	return lab, curator{t, lab.Nodes[0].Client()}
}

func TestASharedDiskIsNotCopied(t *testing.T) {
	lab := nodetest.Start(t, 2)
	c := curator{t, lab.Nodes[1].Client()}
	dir := c.fill("cat", 3000)
	c.add("pets", dir)
	// The run is held, so that only the machine's own initiative can find the directory.
	added, err := c.Add(t.Context(), api.AddRequest{Command: []string{"wc", "-c", "data/pets/data.bin"}, Datasets: []string{"pets"}, Device: "m2:0", Hold: true})
	c.must(err)
	until(t, "the adoption", func(context.Context) bool { return c.holder("pets", "m2").State == api.HolderComplete })
	id := added.Experiments[0].ID
	lab.Nodes[0].Propose("root", &fsm.Release{Experiments: []uint64{id}})
	lab.Nodes[1].WaitStatus(id, fsm.Completed)
	if h, out := c.holder("pets", "m2"), lab.Nodes[1].Output(id); !h.Original || h.Path != dir || len(copiesOn(lab.Nodes[1])) > 0 || !strings.Contains(out, "3000 ") {
		t.Errorf("m2 has %+v and %v, and the run printed %q", h, copiesOn(lab.Nodes[1]), out)
	}
}

func TestTheCacheEvictsTheLeastRecentlyUsedCopy(t *testing.T) {
	needs.Slow(t)
	const size = 4 << 20
	for name, full := range map[string]struct {
		limit  func(*testing.T, *node.Options)
		reason string
	}{
		"limit": {func(_ *testing.T, o *node.Options) { o.CacheSize = size * 5 / 2 }, "--cache-size"},
		"disk": {func(t *testing.T, o *node.Options) {
			dir := filepath.Join(o.DataDir, "trees")
			curator{t: t}.must(os.MkdirAll(dir, 0o700))
			needs.Disk(t, dir, "size=14m,mode=700") // of which a quarter stays free
			o.CacheSize = 1 << 30
		}, "the disk of m2 is too full"},
	} {
		t.Run(name, func(t *testing.T) {
			lab, c := withStorageNode(t, func(o *node.Options) { full.limit(t, o) })
			ctx := t.Context()
			second := api.DatasetCopies{Nodes: []string{"m2"}}
			for _, name := range []string{"a", "b", "c"} {
				c.add(name, c.fill(name, size))
				c.sync(name)
			}
			c.wantOnSecond("b", "c")

			c.add("huge", c.fill("h", 3*size))
			if h := c.sync("huge"); h.State != api.HolderFailed || !strings.Contains(h.Reason, full.reason) {
				t.Errorf("a copy that cannot fit: %+v", h)
			}
			c.wantOnSecond("b", "c")

			_, err := c.PinDataset(ctx, "b", second)
			c.must(err)
			c.sync("a")
			c.wantOnSecond("a", "b")
			_, err = c.RemoveDataset(ctx, "b", "m2")
			c.wantRefusal(err, http.StatusConflict, "pinned")
			_, err = c.RemoveDataset(ctx, "a", "m1")
			c.wantRefusal(err, http.StatusConflict, "original")

			// Once its original is gone, a's copy is the last one.
			c.must(os.RemoveAll(c.get("a").Path))
			_, err = c.Add(ctx, api.AddRequest{Command: []string{"true"}, Datasets: []string{"a"}, Hold: true})
			c.must(err)
			until(t, "the loss of the original", func(context.Context) bool { return c.holder("a", "m1").State == api.HolderFailed })
			if h := c.sync("c"); h.State != api.HolderFailed {
				t.Errorf("a pinned or last copy made room for %+v", h)
			}
			c.wantOnSecond("a", "b")

			_, err = c.UnpinDataset(ctx, "b", second)
			c.must(err)
			_, err = c.RemoveDataset(ctx, "b", "m2")
			c.must(err)
			c.wantOnSecond("a")
			until(t, "the deletion", func(context.Context) bool { return len(copiesOn(lab.Nodes[1])) == 1 })
		})
	}
}

func TestAChangedOriginalIsWithdrawn(t *testing.T) {
	needs.Slow(t)
	_, c := withStorageNode(t, func(*node.Options) {})
	dir := c.fill("cat", 3000)
	c.add("pets", dir)
	c.must(os.WriteFile(filepath.Join(dir, "data.bin"), bytes.Repeat([]byte("dog"), 1000), 0o644))
	if h := c.sync("pets"); h.State != api.HolderFailed {
		t.Errorf("the copy of a changed original: %+v", h)
	}
	until(t, "the problem", func(context.Context) bool {
		return strings.Contains(c.get("pets").Problem, "cvlab dataset update pets")
	})

	scan, err := c.UpdateDataset(t.Context(), "pets", api.DatasetUpdate{})
	c.must(err)
	scan, err = c.AwaitScan(t.Context(), scan, nil)
	c.must(err)
	if h := c.sync("pets"); scan.Version != 2 || h.State != api.HolderComplete || c.get("pets").Problem != "" {
		t.Errorf("after the update to version %d: %+v", scan.Version, c.get("pets"))
	}
}

func TestWipedCachesAgreeWithTheStateAgain(t *testing.T) {
	needs.Slow(t)
	lab, c := withStorageNode(t, func(*node.Options) {})
	source, second := lab.Nodes[0], lab.Nodes[1]
	for _, name := range []string{"loose", "pinned", "removed"} {
		c.add(name, c.fill(name, 3000))
		c.sync(name)
	}
	_, err := c.PinDataset(t.Context(), "pinned", api.DatasetCopies{Nodes: []string{"m2"}})
	c.must(err)
	second.Stop()
	_, err = c.RemoveDataset(t.Context(), "removed")
	c.must(err)
	second.Start()
	until(t, "the deletion of what was removed meanwhile", func(context.Context) bool { return len(copiesOn(second)) == 2 })

	wipe := func(m *nodetest.Node) {
		m.Stop()
		c.must(os.Rename(filepath.Join(m.DataDir(), "trees"), filepath.Join(m.DataDir(), "wiped")))
		m.Start()
		c.Client = source.Client()
	}
	wipe(second)
	until(t, "the pinned copy to return", func(context.Context) bool {
		return len(copiesOn(second)) == 1 && c.holder("pinned", "m2").State == api.HolderComplete && c.holder("loose", "m2").State == ""
	})
	wipe(source)
	until(t, "the source to find its originals again", func(context.Context) bool {
		manifests, err := filepath.Glob(filepath.Join(source.DataDir(), "trees", "*", "manifest"))
		return err == nil && len(manifests) == 2
	})
	if h := c.sync("loose"); h.State != api.HolderComplete {
		t.Errorf("a copy from the wiped source: %+v", h)
	}
	if h := c.holder("loose", "m1"); h.State != api.HolderComplete || !h.Original {
		t.Errorf("the intact original: %+v", h)
	}
}

func TestDatasetsArePrivateUntilShared(t *testing.T) {
	lab, admin := withStorageNode(t, func(*node.Options) {})
	ctx := t.Context()
	m := lab.Nodes[0]
	ana, bob := curator{t, newUser(t, m, "ana", fsm.Member).Client}, curator{t, newUser(t, m, "bob", fsm.Member).Client}
	dir := ana.fill("cat", 300)
	scan := ana.add("pets", dir)
	if list, err := bob.Datasets(ctx); err != nil || len(list.Datasets) > 0 {
		t.Errorf("bob lists %+v, %v", list.Datasets, err)
	}
	_, err := bob.Dataset(ctx, "ana/pets")
	bob.wantRefusal(err, http.StatusNotFound, "does not exist or is not shared")
	_, err = bob.SyncDataset(ctx, "ana/pets", api.DatasetCopies{})
	bob.wantRefusal(err, http.StatusNotFound, "does not exist or is not shared")
	_, err = bob.Scan(ctx, scan.ID)
	bob.wantRefusal(err, http.StatusNotFound, "no such scan")

	_, err = ana.ShareDataset(ctx, "pets", api.DatasetSharing{Lab: new(true)})
	ana.must(err)
	if d := bob.get("pets"); d.Ref != "ana/pets" || d.MayChange {
		t.Errorf("bob sees %+v", d)
	}
	_, err = bob.RemoveDataset(ctx, "pets")
	bob.wantRefusal(err, http.StatusForbidden, "belongs to ana")
	_, err = bob.RemoveDataset(ctx, "pets", "m2")
	bob.wantRefusal(err, http.StatusForbidden, "belongs to ana")
	_, err = admin.UpdateDataset(ctx, "ana/pets", api.DatasetUpdate{})
	admin.wantRefusal(err, http.StatusForbidden, "belongs to ana")

	// No run of ana's could read the files of a machine that runs nothing.
	_, err = ana.tryAdd(api.DatasetRequest{Name: "stored", Path: dir, Node: "m2"})
	ana.wantRefusal(err, http.StatusForbidden, "accepts no runs")
	_, err = admin.tryAdd(api.DatasetRequest{Name: "stored", Path: dir, Node: "m2", Lab: true})
	if admin.must(err); !ana.get("stored").Lab {
		t.Error("the dataset was not shared")
	}
}

func TestAddingADatasetExplainsBadInput(t *testing.T) {
	m := nodetest.Start(t, 1).Nodes[0]
	c := curator{t, m.Client()}
	dir := c.fill("cat", 300)
	c.must(os.WriteFile(filepath.Join(dir, ".netrc"), []byte("machine example.com password x"), 0o600))
	if scan := c.add("pets", dir); scan.Files != 1 || len(scan.Warnings) != 1 || !strings.Contains(scan.Warnings[0], ".netrc") {
		t.Errorf("a directory with a credential: %+v", scan)
	}
	if again := c.add("pets", dir+"/"); !again.Unchanged || again.Version != 1 {
		t.Errorf("adding it again: %+v", again)
	}
	for _, bad := range []struct {
		api.DatasetRequest
		status int
		text   string
	}{
		{api.DatasetRequest{Name: "a/b", Path: dir}, 422, "a dataset name"},
		{api.DatasetRequest{Name: "x", Path: "pets"}, 422, "absolute"},
		{api.DatasetRequest{Name: "x", Path: dir, Node: "m9"}, 404, "m9"},
		{api.DatasetRequest{Name: "pets", Path: t.TempDir()}, 409, "already have"},
		{api.DatasetRequest{Name: "x", Path: dir + "/missing"}, 422, "does not exist"},
		{api.DatasetRequest{Name: "x", Path: dir + "/data.bin"}, 422, "not a directory"},
		{api.DatasetRequest{Name: "x", Path: t.TempDir()}, 422, "contains no files"},
		{api.DatasetRequest{Name: "x", Path: m.DataDir()}, 422, "data directory"},
	} {
		_, err := c.tryAdd(bad.DatasetRequest)
		c.wantRefusal(err, bad.status, bad.text)
	}
}

func TestAScanReportsProgressAndCanBeCancelled(t *testing.T) {
	lab := nodetest.Start(t, 2)
	c := curator{t, lab.Nodes[1].Client()}
	dir := c.fill("cat", 3)
	// Holes are skipped, so each block has one byte. The links make it many minutes of hashing.
	f, err := os.OpenFile(filepath.Join(dir, "data.bin"), os.O_WRONLY, 0)
	c.must(err)
	for i := range int64(500) {
		_, err := f.WriteAt([]byte{1}, i<<22)
		c.must(errors.Join(err, os.Link(f.Name(), fmt.Sprint(f.Name(), i))))
	}
	c.must(f.Close())
	scan, err := c.AddDataset(t.Context(), api.DatasetRequest{Name: "pets", Path: dir, Node: "m1"})
	c.must(err)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err = c.AwaitScan(ctx, scan, func(s api.Scan) {
		if s.Bytes > 0 {
			interrupt()
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("the interrupted wait returned %v", err)
	}
	_, err = c.AwaitScan(t.Context(), scan, nil)
	c.wantRefusal(err, 422, "cancelled")
	_, err = c.Dataset(t.Context(), "pets")
	c.wantRefusal(err, http.StatusNotFound, "does not exist or is not shared")
}

func TestADatasetIsReadWithItsOwnersAccount(t *testing.T) {
	if !withAccounts(t) {
		return
	}
	m := peoplesLab(t)
	dir := filepath.Join(openDir(t), "pets")
	ana, stranger := curator{t, newPerson(t, m, "ana").Client}, curator{t, newPerson(t, m, "eve").Client}
	ana.must(errors.Join(os.Mkdir(dir, 0o750), os.WriteFile(dir+"/cat.jpg", []byte("cat"), 0o644), os.Chown(dir, 0, 30100)))
	ana.add("pets", dir) // through her group
	_, err := stranger.tryAdd(api.DatasetRequest{Name: "pets", Path: dir})
	stranger.wantRefusal(err, 422, "permission denied")
	ana.must(os.Chmod(dir, 0o755))
	stranger.add("pets", dir)
}
