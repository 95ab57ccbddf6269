//go:build full

package nodetest_test

import (
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api/client"
)

// What a run has written is read through every machine, its output too.
func TestFilesOfARunFromEveryMachine(t *testing.T) {
	lab := nodetest.Start(t, 2)
	id := lab.Nodes[0].Run(`echo hello; mkdir -p logs; printf 'step,loss\n1,0.5\n' > logs/train.csv; ln -s /etc/passwd secret`)
	for _, m := range lab.Nodes {
		m.WaitStatus(id, fsm.Completed)
		page, err := m.Client().Files(t.Context(), client.FilesQuery{ID: id})
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, f := range page.Files {
			if f.Path == "system.jsonl" {
				continue // the node's own figures, which a run of less than a second may lack
			}
			names = append(names, fmt.Sprint(f.Path, " ", f.Kind))
		}
		if want := []string{".cvlab/out.log log", "logs/train.csv metrics"}; !slices.Equal(names, want) || page.Passed != 1 {
			t.Errorf("%s lists %q and passes over %d, want %q and 1", m.Name(), names, page.Passed, want)
		}
		for path, want := range map[string]string{".cvlab/out.log": "hello\n", "logs/train.csv": "step,loss\n1,0.5\n"} {
			body, size, err := m.Client().OpenFile(t.Context(), client.FilesQuery{ID: id}, path, 1)
			if err != nil {
				t.Fatal(err)
			}
			text, err := io.ReadAll(body)
			body.Close()
			if string(text) != want[1:] || size != int64(len(want)) || err != nil {
				t.Errorf("%s gives %s as %q of %d bytes, %v", m.Name(), path, text, size, err)
			}
		}
	}
}
