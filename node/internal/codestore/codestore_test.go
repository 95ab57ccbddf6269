package codestore

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

func newCode(t *testing.T) *Store {
	t.Helper()
	dir := t.TempDir()
	a, err := archive.New(archive.Options{Dir: filepath.Join(dir, "archive"), RunsDir: filepath.Join(dir, "runs"), Self: fixture.NodeA, Classifier: saves.Classifier{}, Logger: fixture.Quiet()})
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, a.Close()) })
	return &Store{Dir: filepath.Join(dir, "uploads"), Trees: a, View: fsm.New().View, Budget: diskbudget.New(dir, func(int64) int64 { return 0 }), Logger: fixture.Quiet()}
}

// Code that was uploaded in pieces is kept as it was, with the commit it came from, and is not asked for again.
func TestUploadedCodeIsKeptAndUnpacked(t *testing.T) {
	c, ctx := newCode(t), t.Context()
	s := api.CodeSnapshot{Commit: "abc", Files: []api.CodeFile{
		{Path: "data", Link: "/mnt/data"}, {Path: "run.sh", SHA256: fixture.Digest("echo hi\n"), Size: 8, Executable: true}, {Path: "sub/same", Link: "../run.sh"},
	}}
	gaps, err := c.Lacks(ctx, s)
	if fixture.Must(t, err); len(gaps) != 1 || gaps[0].Have != 0 {
		t.Fatalf("lacks %+v", gaps)
	}
	sum := gaps[0].SHA256
	if err := c.Take(ctx, sum, 0, io.MultiReader(strings.NewReader("echo"), brokenReader{})); err == nil {
		t.Error("half a file was taken for a whole")
	}
	if gaps, err = c.Lacks(ctx, s); err != nil || len(gaps) != 1 || gaps[0].Have != 4 {
		t.Fatalf("after half of it: %+v, %v", gaps, err)
	}
	if err := c.Take(ctx, sum, 4, strings.NewReader(" ho\n")); !errors.Is(err, runs.ErrChanged) {
		t.Errorf("another file's end: %v", err)
	}
	fixture.Must(t, c.Take(ctx, sum, 0, strings.NewReader("echo hi\n")))
	if gaps, err = c.Lacks(ctx, s); err != nil || len(gaps) != 0 {
		t.Fatalf("after all of it: %+v, %v", gaps, err)
	}
	digest, err := c.Keep(ctx, s)
	fixture.Must(t, err)
	if again, err := c.Keep(ctx, s); again != digest || err != nil {
		t.Errorf("the same code is %s and %s, %v", digest, again, err)
	}
	kept, err := c.Snapshot(ctx, digest)
	if err != nil || kept.Commit != "abc" || len(kept.Files) != 3 {
		t.Errorf("%+v, %v", kept, err)
	}
	f, err := c.File(ctx, digest, "run.sh")
	fixture.Must(t, err)
	defer f.Close()
	if text, err := io.ReadAll(f); !bytes.Equal(text, []byte("echo hi\n")) || err != nil {
		t.Errorf("%q, %v", text, err)
	}
	into := filepath.Join(t.TempDir(), "code")
	fixture.Must(t, c.Unpack(ctx, digest, into))
	if info, err := os.Stat(filepath.Join(into, "sub", "same")); err != nil || info.Mode().Perm()&0o100 == 0 {
		t.Errorf("through its link: %v, %v", info, err)
	}
	for _, name := range []string{"", "nothing", "../../etc/passwd", strings.Repeat("0", 64)} {
		if _, err := c.Snapshot(ctx, name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("code %q: %v", name, err)
		}
	}
}

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// Uploads are not synced, so a power cut can leave the name and size of one without its content.
func TestADamagedUploadIsNeverShipped(t *testing.T) {
	text := strings.Repeat("print(1)\n", 1000)
	s := api.CodeSnapshot{Files: []api.CodeFile{{Path: "train.py", SHA256: fixture.Digest(text), Size: int64(len(text))}}}
	c := newCode(t)
	submit := func() (string, error) {
		gaps, err := c.Lacks(t.Context(), s)
		fixture.Must(t, err)
		for _, gap := range gaps {
			fixture.Must(t, c.Take(t.Context(), gap.SHA256, 0, strings.NewReader(text)))
		}
		return c.Keep(t.Context(), s)
	}
	want, err := submit()
	fixture.Must(t, err)
	fixture.Must(t, os.WriteFile(filepath.Join(c.Dir, fixture.Digest(text)), make([]byte, len(text)), 0o600))
	if got, err := submit(); err == nil || !strings.Contains(err.Error(), "submit again") {
		t.Errorf("a damaged upload was kept as %s (error: %v)", got, err)
	}
	if got, err := submit(); got != want || err != nil {
		t.Errorf("submitted again, the code is %s instead of %s (error: %v)", got, want, err)
	}
}
