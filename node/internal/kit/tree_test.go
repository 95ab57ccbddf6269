package kit

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

var kitNow = time.Date(2026, 3, 11, 12, 0, 0, 0, time.UTC)

// kitLogs is a logs directory as cvlab-kit leaves it, with what one finds in such a directory after a year.
func kitLogs(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	put := func(name, text string, age time.Duration) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, kitNow.Add(-age), kitNow.Add(-age)); err != nil {
			t.Fatal(err)
		}
	}
	const curves = "step,train_loss,accuracy\n1,0.5,0.6\n2,0.25,0.9\n"
	put("cats/good_config.yaml", "agent: supervised\nepochs: 2\nlr: 0.1\nsize: !!python/tuple [32, 32]\n", 5*time.Hour)
	put("cats/good.csv", curves, 4*time.Hour)
	put("cats/good_checkpoint.pt", "weights", 4*time.Hour)
	put("cats/good/best.pth", "best", 4*time.Hour)
	put("cats/short_config.yaml", "epochs: 10\n", 3*time.Hour)
	put("cats/short.csv", curves, 3*time.Hour)
	put("cats/cifar10_labeled_indices_40.json", "[1, 2]", 3*time.Hour)
	put("cats/now_config.yaml", "epochs: 10\n", time.Minute)
	put("cats/now.csv", curves, time.Minute)
	put("cats/notes.csv", "name,what\na,b\n", time.Hour)
	put("cats/empty.csv", "", time.Hour)
	put("cats/broken_config.yaml", "epochs: [", time.Hour)
	put("cats/broken.csv", "step,loss\n3,1.0\n", time.Hour)
	put("dogs/old/deep.txt", "x", time.Hour)
	put("top_config.yaml", "project: birds\nepochs: 1\n", time.Hour)
	put("top.csv", "step,loss\n1,0.5\n", time.Hour)
	if err := os.Symlink("/etc/passwd", filepath.Join(dir, "cats", "good", "secret")); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(filepath.Join(dir, "cats", "pipe.csv"), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestKitTree(t *testing.T) {
	root, err := os.OpenRoot(kitLogs(t))
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	tree, err := ReadTree(root, kitNow)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range tree.Runs {
		slices.Sort(r.Files)
		got = append(got, fmt.Sprintf("%s/%s %s %s to %s: %s %s", r.Project, r.Stem, r.Class, r.StartedAt.UTC().Format("15:04"), r.EndedAt.UTC().Format("15:04"), strings.Join(r.Files, " "), r.Message))
	}
	want := []string{
		"birds/top completed 11:00 to 11:00: top.csv top_config.yaml ",
		"cats/broken completed 11:00 to 11:00: cats/broken.csv cats/broken_config.yaml cats/cifar10_labeled_indices_40.json ",
		"cats/empty user error 11:00 to 11:00: cats/cifar10_labeled_indices_40.json cats/empty.csv stopped before logging any metrics",
		"cats/good completed 07:00 to 08:00: cats/cifar10_labeled_indices_40.json cats/good.csv cats/good/best.pth cats/good_checkpoint.pt cats/good_config.yaml ",
		"cats/short user error 09:00 to 09:00: cats/cifar10_labeled_indices_40.json cats/short.csv cats/short_config.yaml stopped after epoch 2 of 10",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("runs (-want +got):\n%s", diff)
	}
	told := strings.Join(tree.Problems, "\n")
	for _, sentence := range []string{
		"cats/broken_config.yaml: not a YAML mapping; the run is imported without it",
		"cats/notes.csv: not a metrics table",
		"cats/now.csv: modified 1m0s ago and at step 2 of 10; import it again when the run has finished",
		"cats/good/secret: not a regular file; links, pipes and devices are skipped",
		"cats/pipe.csv: ",
		"dogs/old: does not belong to any run in its directory",
	} {
		if !strings.Contains(told, sentence) {
			t.Errorf("nobody is told: %s", sentence)
		}
	}
	if t.Failed() {
		t.Log(told)
	}
}

// A run is the same wherever its tree was copied to, and another one with another config.
func TestKitRunOrigin(t *testing.T) {
	a := Run{Project: "cats", Stem: "r", Config: "lr: 1", dir: "cats"}
	b := a
	b.dir = "elsewhere"
	if a.Origin() != b.Origin() {
		t.Error("a copy is another run")
	}
	if b.Config = "lr: 2"; a.Origin() == b.Origin() {
		t.Error("a run with another config is the same")
	}
	if got := (&Run{Config: "lr: [0.1, 0.2]\n", Project: "p", Stem: "s"}).Spec(); len(got.Axes) > 0 || got.Device.Kind != fsm.DeviceAuto {
		t.Errorf("a run of the past is a sweep: %+v", got)
	}
}

// Whatever lies in a tree is told or taken, and never more than that.
func FuzzKitTree(f *testing.F) {
	f.Add([]byte("step,loss\n1,0.5\n2,"), []byte("epochs: 2\nproject: cats\nsize: !!python/tuple [1, 2]\n"))
	f.Add([]byte("step,\n-1e999\n"), []byte("status: failed\nepochs: 99999999999999999999\n"))
	f.Add([]byte{}, []byte("a: &a [*a]\n"))
	f.Add([]byte("step,a\n1,1\n"), []byte("project: \"a\\nb\"\n"))
	f.Fuzz(func(t *testing.T, curves, config []byte) {
		dir := t.TempDir()
		for name, data := range map[string][]byte{"r.csv": curves, "r_config.yaml": config} {
			if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		root, err := os.OpenRoot(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer root.Close()
		tree, err := ReadTree(root, time.Now().Add(time.Hour))
		if err != nil || len(tree.Runs)+len(tree.Problems) == 0 {
			t.Fatalf("nothing is said of it: %+v, %v", tree, err)
		}
		for _, r := range tree.Runs {
			if !r.Class.Valid() || r.Project == "" || len(r.Files) != 2 || r.last < 0 || r.EndedAt.Before(r.StartedAt) {
				t.Errorf("%+v", r)
			}
			r.Spec()
		}
	})
}
