package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// Fetch implements Archive.Fetch. The manifest that the cluster has accepted decides what is
// restored; the snapshots only say where its content is.
func (rs *Restorer) Fetch(ctx context.Context, k fsm.Checkpoint, into string) error {
	w := &writer{Restorer: rs, run: runs.Ref{Token: k.Token, Experiment: k.Experiment, Attempt: k.Attempt, Node: k.Node}}
	m, err := w.manifest(ctx, k)
	if err == nil {
		err = writeError(os.Mkdir(into, 0o755)) // unlike Restore, it replaces nothing
	}
	if err == nil {
		var files []file
		for _, f := range m.Files {
			name := path.Base(m.Path) + strings.TrimPrefix(f.Path, m.Path)
			e := store.Entry{Path: name, Mode: 0o644, Content: f.Content()}
			files = append(files, file{Entry: e, names: []string{publish.KeptPath(k.Seq, f.Path), f.Path}, sha256: f.SHA256})
		}
		err = w.writeAll(ctx, into, files, snapshot.Shape{})
	}
	if errors.Is(err, errDiffers) {
		err = fmt.Errorf("%w: %w", publish.ErrDamaged, err)
	}
	if err != nil {
		return fmt.Errorf("copy checkpoint %d of attempt %s: %w", k.Seq, k.Token, err)
	}
	return nil
}

// manifest reads a checkpoint's manifest from the first machine that has it intact.
func (w *writer) manifest(ctx context.Context, k fsm.Checkpoint) (m publish.Manifest, err error) {
	err = w.byPath(ctx, []string{publish.ManifestPath(k.Seq)}, func(f *runs.Reader) error {
		data, err := io.ReadAll(io.LimitReader(f, publish.MaxManifest+1))
		if err == nil {
			m, err = publish.DecodeManifest(data, k)
		}
		return err
	})
	return m, err
}
