//go:build full

package worker

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

func TestOnlyAnUnchangedResumeCopyIsRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		writes string // relative to CVLAB_RESUME_FROM
		want   []string
	}{
		"elsewhere":     {"../../final.pt", nil},
		"beside it":     {"../final.pt", []string{"final.pt"}},
		"inside it":     {"final.pt", []string{"e1/config", "e1/final.pt", "e1/model"}},
		"over a part":   {"model", []string{"e1/config", "e1/model"}},
		"over the note": {"../../.cvlab-inputs", []string{"e1/config", "e1/model"}},
	} {
		t.Run(name, func(t *testing.T) {
			tellResume(t, func(t *testing.T, l *lab, _ *fetcher) {
				l.start()
				first := l.begun()
				first.write(first.ckpt("e1/model"), "old")
				first.write(first.ckpt("e1/config"), "{}")
				first.renamed("e1")
				l.soon()
				l.failed(first)
				second := l.again(first)
				written := filepath.Join(l.resumesFrom(second.order), c.writes)
				second.write(written, "new")
				l.stop()
				l.start()
				l.failed(second)

				var got []string
				err := fs.WalkDir(os.DirFS(filepath.Join(second.dir, layout.ResumeDir)), ".", func(name string, d fs.DirEntry, err error) error {
					if err == nil && !d.IsDir() {
						got = append(got, name)
					}
					return err
				})
				if diff := cmp.Diff(c.want, got); diff != "" || os.IsNotExist(err) != (c.want == nil) {
					t.Errorf("remaining files (-want +got): %v\n%s", err, diff)
				}
			})
		})
	}
}
