package resume

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/node/internal/fixture"
)

func TestSearch(t *testing.T) {
	dir := t.TempDir()
	want := map[string]Evidence{
		"python/q.npy":             Mentioned,
		"disk/a/model.json":        Mentioned,
		"home/computed/net.h5":     Mentioned,
		"home/내 실험/7/table":        Mentioned,
		"declared/a/last.ckpt":     Nearby,
		"home/내 실험/7/yolo.weights": Mentioned,
		"scratch/exp/params.npz":   Mentioned,
		"home/.cache/model.pt":     Mentioned,
		"home/.agent/best.pkl":     Mentioned,
		"tmp/7.pkl":                Mentioned,
		"library/best.h5":          Mentioned,
		"library/last.h5":          Mentioned,
		"declared/b/last.ckpt":     Nearby,
		"linked/best.pkl":          Mentioned,
	}
	files := map[string]string{
		"python/train.py": "Path(__file__).parent, os.environ['DISK'], Path.home()",
		"train.sh":        "\ufeff# OUT=" + dir + "/comment\r\nOUT=\"$HOME/내 실험/$SEED\"\r\ncp p ${SCRATCH}/exp ~/.cache ~/.netrc " + dir + "/node $T/$SEED.pkl >$HOME/log_$SEED\r\n",
	}
	for name := range strings.FieldsSeq(`python/notes.txt python/a.log declared/old.pt declared/1.png comment/last.pt
		home/.cache/app/last-notes home/.app/state.json home/.app/token.pickle
		home/.netrc home/.cache/token tmp/ticket home/thesis.tex node/runs/last.pt node/data/images-ubyte`) {
		files[name] = "x"
	}
	for name := range want {
		files[name] = "x"
	}
	files["declared/b/last.ckpt"] = zipOf(t, "last/data.pkl")
	fixture.WriteFiles(t, dir, files)
	fixture.Must(t, os.Chtimes(dir+"/declared/old.pt", time.Time{}, time.Unix(1, 0)))
	fixture.Must(t, os.Symlink(dir+"/linked", dir+"/node/outputs"))
	fixture.Must(t, os.Chmod(dir+"/tmp", 0o777|os.ModeSticky))
	s := Search{
		From: time.Unix(2, 0), To: time.Now().Add(time.Hour),
		Declared: []string{dir + "/declared", dir + "/absent"},
		Sources:  []string{dir + "/train.sh", dir + "/python/train.py", dir + "/node/outputs"},
		Env:      map[string]string{"HOME": dir + "/home", "T": dir + "/tmp", "DISK": dir + "/disk", "UNUSED": dir + "/comment", "SCRATCH": dir + "/scratch"},
		NodeDir:  dir + "/node",
		Output:   "\x1b[1mSaved to " + dir + "/library/last.h5.\x1b[0m\n",
		UID:      os.Getuid(),
	}
	var risk Risk
	s.Each(func(f File) { risk.Found = append(risk.Found, f) }, func() bool { return false })
	check := func(found *Checkpoints, want map[string]Evidence) {
		t.Helper()
		got := map[string]Evidence{}
		for _, f := range found.ownOutside(risk) {
			got[strings.TrimPrefix(f.Path, dir+"/")] = f.Evidence
		}
		if !maps.Equal(got, want) {
			t.Errorf("found %v, want %v", got, want)
		}
	}
	check(Find(&Facts{}, "/run", nil), want)

	// A PyTorch program has copied its save out of the run directory, beside another run's.
	fixture.WriteFiles(t, dir, map[string]string{"node/last.pt": "y", "declared/a/last.ckpt": "y"})
	facts := &Facts{saves: []Fact{{Size: 1, Digest: fmt.Sprintf("%x", sha256.Sum256([]byte("y")))}}}
	found := Find(facts, "/run", []File{{Path: "/run/last.ckpt", Real: dir + "/node/last.pt"}})
	want["declared/a/last.ckpt"] = Observed
	delete(want, "declared/b/last.ckpt")
	check(found, want)

	another := Search{Period: s.Period, Declared: []string{dir + "/tmp"}, UID: s.UID + 1}
	another.Each(func(f File) { t.Error("another user finds", f.Path) }, func() bool { return false })
}

func TestACompleteRecordReplacesTheSearch(t *testing.T) {
	dir := t.TempDir()
	fixture.WriteFiles(t, dir, map[string]string{"out/table": "x", "out/another.pt": "x", "unnamed/last.pt": "x", "unnamed/notes": "x"})
	s := Search{To: time.Now().Add(time.Hour), NodeDir: dir + "/node", Declared: []string{dir + "/out"}, Complete: true}
	s.Written = []string{dir + "/out/table", dir + "/unnamed/last.pt", dir + "/unnamed/notes"}
	got := map[string]bool{}
	s.Each(func(f File) { got[f.Path] = true }, func() bool { return false })
	if !maps.Equal(got, map[string]bool{s.Written[0]: true, s.Written[1]: true}) {
		t.Errorf("found %v", got)
	}
}

func TestSearchReadsALargeOutputWhole(t *testing.T) {
	dir := t.TempDir()
	fixture.WriteFiles(t, dir, map[string]string{"model.pkl": "x"})
	for i := range maxSearched {
		fixture.Must(t, os.Link(dir+"/model.pkl", fmt.Sprintf("%s/model%d.pkl", dir, i)))
	}
	period := Period{From: time.Unix(2, 0), To: time.Now().Add(time.Hour)}
	check := func(s Search, want int) {
		t.Helper()
		s.Period = period
		s.NodeDir = dir + "/node"
		got := 0
		if s.Each(func(File) { got++ }, func() bool { return false }); got != want {
			t.Errorf("%+v finds %d files, want %d", s, got, want)
		}
	}
	check(Search{Mentioned: []string{dir}}, maxSearched+1)
	fixture.Must(t, os.Chtimes(dir, time.Time{}, time.Unix(1, 0)))
	check(Search{Declared: []string{dir}}, maxSearched+1)
	check(Search{Mentioned: []string{dir}}, maxListed)
}

// BenchmarkSearch reads a project that names a dataset with 100 images for each of its sources.
func BenchmarkSearch(b *testing.B) {
	for _, sources := range []int{200, 2000} {
		b.Run(fmt.Sprint(sources), func(b *testing.B) {
			dir := b.TempDir()
			code := strings.Repeat("x = load('"+dir+"/images') / 255\n"+strings.Repeat("y = model(x)\n", 100), 8)
			s := Search{NodeDir: dir + "/node", Env: map[string]string{"HOME": dir}}
			for i := range sources {
				files := map[string]string{fmt.Sprintf("node/%d.py", i): code}
				for j := range 100 {
					files[fmt.Sprintf("images/%d/%d.jpg", i, j)] = ""
				}
				fixture.WriteFiles(b, dir, files)
				s.Sources = append(s.Sources, fmt.Sprintf("%s/node/%d.py", dir, i))
			}
			s.From = time.Now()
			for b.Loop() {
				s.Each(func(f File) { b.Fatal("found", f.Path) }, func() bool { return false })
			}
		})
	}
}
