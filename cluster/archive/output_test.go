//go:build full

package archive

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/outlog"
)

// No reader and no copy has to go through the hole of a truncated output, which is 1 TiB here.
func TestTruncatedOutputIsReadWithoutItsHole(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, nil)
	m, keeper := l.machines["a"], l.machines["b"]
	const head, to = 64 << 10, 1 << 40
	start := strings.Repeat("epoch 1\n", head/8)
	m.write(t, "config.yaml", "lr: 1\n")
	m.write(t, runs.Output, start+strings.Repeat("y\n", 100_000))
	until(t, "the first copy", func() error { return keeper.copied(m.run, runs.Output, start+strings.Repeat("y\n", 100_000)) })

	f, err := os.OpenFile(m.path(runs.Output), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	note := outlog.Note(head, to)
	_, noteErr := f.WriteAt(note, head)
	_, err = f.WriteAt([]byte("half a line\nthe end\n"), to)
	if err = errors.Join(noteErr, err, f.Close()); err != nil {
		t.Fatal(err)
	}
	want := start + strings.Trim(string(note), "\n\x00") + "\nthe end\n"
	until(t, "the truncated copy", func() error { return keeper.copied(m.run, runs.Output, want) })

	for id, asked := range l.machines {
		if got := asked.read(t, m.run, runs.Output); got != want {
			t.Errorf("%s reads %d bytes, want %d", id, len(got), len(want))
		}
		if page, err := asked.List(t.Context(), m.run, "", 10); err != nil || page.Files[0].Size != int64(len(want)) {
			t.Errorf("%s lists %+v: %v", id, page.Files, err)
		}
		// A follower of the old output is beyond the end now, and learns where to continue.
		c, err := asked.Follow(t.Context(), m.run, runs.Output, runs.Part{From: head + 200_000, Wait: true})
		if err != nil || len(c.Data) > 0 || c.Gap.At != head-1 || want[c.Gap.Resume:] != "the end\n" {
			t.Errorf("%s follows with %+v: %v", id, c, err)
		}
	}
	if size, err := m.Size(t.Context(), m.run); err != nil || size != uint64(len(want)+len("lr: 1\n")) {
		t.Errorf("the run takes %d bytes: %v", size, err)
	}

	l.finish(m.run)
	until(t, "the final copy", func() error {
		if !keeper.hasFinal(m.run) {
			return fmt.Errorf("%s has no final record", keeper.id)
		}
		return keeper.copied(m.run, runs.Output, want)
	})
}
