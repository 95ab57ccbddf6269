//go:build full

package datadir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestDataDirectoryHasOneNode(t *testing.T) {
	dir := t.TempDir()
	first, err := Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	_, err = Lock(dir)
	if err == nil || !strings.Contains(err.Error(), "in use by another cvlab") {
		t.Errorf("locked twice: %v", err)
	}
	data, err := marshalRunning(Running{PID: 4711, HTTP: "http://127.0.0.1:8000"})
	if err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Write(filepath.Join(dir, "node.json"), data, 0o644); err != nil {
		t.Fatal(err)
	}
	_, err = Lock(dir)
	for _, word := range []string{"process 4711", "http://127.0.0.1:8000", "--data"} {
		if err == nil || !strings.Contains(err.Error(), word) {
			t.Errorf("got %v, want a sentence with %q", err, word)
		}
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := Lock(dir) // a killed node's node.json does not block the lock
	if err != nil {
		t.Fatal(err)
	}
	again.Close()
}

func TestRunningRoundTrip(t *testing.T) {
	dir := t.TempDir()
	want := Running{PID: 1, Node: fixture.NodeA, Name: "a", HTTP: "http://127.0.0.1:1", Mesh: "10.0.0.1:2"}
	data, err := marshalRunning(want)
	if err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Write(filepath.Join(dir, "node.json"), data, 0o644); err != nil {
		t.Fatal(err)
	}
	got, err := ReadRunning(dir)
	if err != nil || cmp.Diff(want, got) != "" {
		t.Errorf("%v\n%s", err, cmp.Diff(want, got))
	}
	if err := os.WriteFile(filepath.Join(dir, "node.json"), []byte("{"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadRunning(dir); err == nil || !strings.Contains(err.Error(), "read the machine's address file") {
		t.Errorf("got %v", err)
	}
}
