//go:build full

package main

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// textsByName returns the text of all files of a file system, by name.
func textsByName(t *testing.T, fsys fs.FS) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(fsys, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(fsys, name)
		all[entry.Name()] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Machines without a shared disk each hold a part of a sharded checkpoint.
func TestACheckpointHasTheShardsOfAllMachines(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 2, "--cpu-slots", "1")
	ana := l.machines[0].member(l.tokenOf("ana"))
	const script = `mkdir checkpoint-1; cd checkpoint-1
		printf $NODE_RANK > shard$NODE_RANK.pt; printf $NODE_RANK > meta.json`
	ana.must("run", "--gpus", "0", "--machines", "2", "--follow", "--", "sh", "-c", script)
	ana.must("wait", "1")
	whole := map[string]string{"shard0.pt": "0", "shard1.pt": "1", "meta.json": "0"}
	first := map[string]string{"shard0.pt": "0", "meta.json": "0"}
	second := map[string]string{"shard1.pt": "1", "meta.json": "1"}

	for args, want := range map[string]map[string]string{
		"1:last":                  whole,
		"1 checkpoint-1":          whole,
		"1 checkpoint-1 --rank 0": first,
		"1 checkpoint-1 --rank 1": second,
	} {
		dir := t.TempDir()
		ana.must(append(say("get %s", args), "-o", dir)...)
		if diff := cmp.Diff(want, textsByName(t, os.DirFS(dir))); diff != "" {
			t.Errorf("get %s (-want +got):\n%s", args, diff)
		}
	}
	wantOutput(t, ana, 0, []string{"get", "1", "-o", t.TempDir()}, "pass --rank")
	wantOutput(t, ana, 0, say("files 1"), "the run has 2 machines")

	for query, want := range map[string]map[string]string{"": whole, "&rank=0": first, "&rank=1": second} {
		body := l.machines[1].fetch("/api/queue/1/zip?directory=checkpoint-1" + query)
		archive, err := zip.NewReader(bytes.NewReader(body), int64(len(body)))
		l.must(err)
		if diff := cmp.Diff(want, textsByName(t, archive)); diff != "" {
			t.Errorf("the archive of %q (-want +got):\n%s", query, diff)
		}
	}

	const evaluation = `echo read $(cat saved/shard0.pt saved/shard1.pt saved/meta.json)`
	wantOutput(t, ana, 0, append(say("run --gpus 0 --follow --file saved=1:last -- sh -c"), evaluation), "read 010")
}
