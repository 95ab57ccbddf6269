package submit

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/finddata"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestAnAnswerHoldsForItsDirectory(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	dir := ship.Resolve(t.TempDir())
	if err := config.LoadInputAnswers().Record(dir, "runs/best.pt", true); err != nil {
		t.Fatal(err)
	}
	for from, want := range map[string]bool{dir: true, filepath.Dir(dir): false} {
		t.Chdir(from)
		isInput, answered := new(dataSearch).ask(t.Context(), filepath.Join(dir, "runs", "best.pt"))
		if isInput != want || answered != want {
			t.Errorf("from %s: input %v, answered %v", from, isInput, answered)
		}
	}
}

func TestThePathInAVariableThatIsReadIsAnInput(t *testing.T) {
	read := t.TempDir()
	unread := t.TempDir()
	for _, dir := range []string{read, unread} {
		if err := os.WriteFile(filepath.Join(dir, "1.png"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	r := &api.AddRequest{Exported: map[string]string{"DATA_ROOT": read, "OTHER": unread}, Terminal: &fsm.Terminal{Variables: []string{"DATA_ROOT"}}}
	d := dataSearch{request: r, spec: &fsm.Spec{Command: []string{"train"}}, node: "gpu1", registered: func() []finddata.Dataset { return nil }}
	d.search(t.Context(), nil, submittedCommand{}, nil)
	d.complete(&report{}, r)
	if got := r.Terminal; got.Node != "gpu1" || len(got.Variables) != 1 || len(got.Directories) != 1 || got.Directories[0].Path != read {
		t.Errorf("got %+v", got)
	}
}
