package unlisted

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
)

// makeHome creates files whose content is their base name. A name with %d stands for 100 files.
func makeHome(t *testing.T, files string) string {
	t.Helper()
	home := t.TempDir()
	for pattern := range strings.FieldsSeq(files) {
		for i := range 1 + 99*strings.Count(pattern, "%d") {
			name := filepath.Join(home, strings.ReplaceAll(pattern, "%d", fmt.Sprint(i)))
			if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(name, []byte(filepath.Base(name)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	return home
}

func relative(home string, all []fsm.Directory) string {
	var names []string
	for _, d := range all {
		names = append(names, strings.TrimPrefix(d.Path, home+"/"))
	}
	return strings.Join(names, " ")
}

func TestChoose(t *testing.T) {
	for name, c := range map[string]struct {
		files, read, absent, want, widened string
	}{
		"a sample":          {files: "pets/train/%d.jpg pets/test/1.jpg", read: "pets/train/1.jpg", want: "pets/train", widened: "pets"},
		"a small part":      {files: "voc/lists/a.txt voc/images/%d.jpg", read: "voc/lists", want: "voc/lists"},
		"beside a project":  {files: "work/pets/%d.jpg work/net/setup.py", read: "work/pets", want: "work/pets"},
		"among datasets":    {files: "data/pets/%d.jpg data/cars/1.jpg", read: "data/pets", want: "data/pets"},
		"a document":        {files: "Documents/a.csv Documents/b.csv", absent: "Documents/a.csv", want: "Documents/a.csv"},
		"many classes":      {files: "set/%d/1.jpg", read: "set/1 set/2 set/3 set/4 set/5 set/6 set/7 set/8", want: "set"},
		"a read checkpoint": {files: "runs/a/best.pt runs/a/log.txt", read: "runs/a/best.pt runs/a", want: "runs/a/best.pt"},
		"old outputs":       {files: "mine/last.pt mine/plot.png results/last.pt", absent: "mine mine/last.pt results"},
		"an optional table": {files: "results/a.csv", absent: "results/a.csv", want: "results/a.csv"},
		"a tracker's store": {files: "mlruns/0/meta.yaml", read: "mlruns/0/meta.yaml"},
		// mseitzer/pytorch-fid reads the images that a training has written.
		"read outputs":   {files: "results/fake/%d.png", read: "results/fake results/fake/1.png", want: "results/fake"},
		"credentials":    {files: ".aws/credentials .key keys/id_rsa", absent: ".aws/credentials .key keys/id_rsa"},
		"software":       {files: "cuda/bin/nvcc cuda/include/cuda.h R/4/a/libs/a.so", read: "cuda/include/cuda.h R/4"},
		"the home":       {files: "a/1.jpg", read: "."},
		"only elsewhere": {read: "pets/1.jpg"},
	} {
		t.Run(name, func(t *testing.T) {
			q := Question{Home: makeHome(t, c.files), Since: time.Now().Add(time.Hour)}
			for path := range strings.FieldsSeq(c.read + " " + c.absent) {
				q.Uses = append(q.Uses, Use{Path: filepath.Join(q.Home, path), Absent: c.absent != "", Read: c.absent == "" && filepath.Ext(path) != ""})
			}
			chosen := q.Choose().Follow
			if got := relative(q.Home, chosen); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if c.widened == "" {
				c.widened = c.want
			}
			if got := relative(q.Home, q.Widen(chosen)); got != c.widened {
				t.Errorf("widened to %q, want %q", got, c.widened)
			}
		})
	}
}

func TestACacheDoesNotHideDataThatOnlyAnotherMachineHas(t *testing.T) {
	q := Question{Home: t.TempDir()}
	q.Uses = []Use{{Path: q.Home + "/pets/index.npy", ByRun: true, Leftover: true}, {Path: q.Home + "/pets/1.jpg"}}
	if got := relative(q.Home, q.Choose().Follow); got != "" {
		t.Errorf("got %q, want nothing", got)
	}
	q.Uses = q.Uses[:1]
	if got := relative(q.Home, q.Choose().Follow); got != "pets" {
		t.Errorf("for the cache alone got %q, want pets", got)
	}
}

func TestSelect(t *testing.T) {
	home := makeHome(t, "pets/1.jpg plots/1.png given/1.jpg .cache/torch/a.pth .cache/mine/a.npy made.json lib.py")
	c := Check{Home: home, OriginHome: "/home/ana", Known: []string{"/home/ana/given"}, Since: time.Now().Add(time.Hour)}
	late := c.Began.Add(time.Hour)
	for _, r := range []places.Access{
		{Path: "given/1.jpg"},
		{Path: "lib.py"},
		{Path: ".cache/torch/a.pth"},
		{Path: ".cache/mine/a.npy", Source: places.Named},
		{Path: "made.json", Absent: true, At: late},
		{Path: "plots", At: late},
		{Path: "pets", At: late},
		{Path: "pets/1.jpg", At: late},
		{Path: "vgg.pth", Absent: true, At: late},
	} {
		r.Path = filepath.Join(home, r.Path)
		c.Reads = append(c.Reads, r)
	}
	selected := func() (paths []string) {
		for _, u := range c.Select() {
			paths = append(paths, strings.TrimPrefix(u.Path, "/home/ana/"))
		}
		return paths
	}
	if diff := cmp.Diff([]string{".cache/mine/a.npy", "pets", "pets/1.jpg", "vgg.pth"}, selected()); diff != "" {
		t.Error(diff)
	}
	c.Since = time.Now().Add(-time.Hour)
	if diff := cmp.Diff([]string{"vgg.pth"}, selected()); diff != "" {
		t.Errorf("with files that are newer than the submission: %s", diff)
	}
}

func TestDigest(t *testing.T) {
	digest := func(ctx context.Context, dir string) string { return Digest(ctx, dir, time.Time{}, func() {}) }
	first := makeHome(t, "a/1.jpg a/2.jpg")
	want := digest(t.Context(), first)
	if got := digest(t.Context(), makeHome(t, "a/1.jpg a/2.jpg a/labels.cache .DS_Store")); got != want || got == "" {
		t.Errorf("an equal directory has the digest %q, want %q", got, want)
	}
	if err := os.WriteFile(first+"/a/1.jpg", []byte("3.jpg"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{first, makeHome(t, "a/1.jpg"), makeHome(t, "b/1.jpg b/2.jpg")} {
		if digest(t.Context(), dir) == want {
			t.Errorf("%s has the same digest", dir)
		}
	}
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	if got := digest(expired, first); got != "" {
		t.Errorf("without time got %q, want none", got)
	}
}

func TestPathsInTheRunDirectory(t *testing.T) {
	run := makeHome(t, "code/made.pkl code/saved.pth code/figures/1.png code/full/1.jpg")
	c := Check{Project: &Project{Root: "/experiments/p", Copy: run + "/code", Decided: []string{"/experiments/p/left.npy"}}}
	c.Project.IsShipped = func(name string) bool { return name == "deleted.txt" }
	for name := range strings.FieldsSeq(`code/vgg.pth code/made.pkl pets/1.jpg p/vgg.pth code/saved.pth code/figures code/left.npy
		code/deleted.txt code/runs/a/vgg.pth code/last.pth code/.env code/local.py ../vgg.pth`) {
		c.Reads = append(c.Reads, places.Access{Path: places.InRun + name, Absent: true})
	}
	for _, listed := range []string{"code", "code/full", "code/empty"} {
		c.Reads = append(c.Reads, places.Access{Path: places.InRun + listed})
	}
	var got []string
	for _, u := range c.Select() {
		got = append(got, strings.TrimPrefix(u.Path, "/experiments/"))
	}
	if diff := cmp.Diff([]string{"p/vgg.pth", "p/made.pkl", "pets/1.jpg", "p/empty"}, got); diff != "" {
		t.Error(diff)
	}
	c.Judged = time.Now()
	if uses := c.Select(); len(uses) > 0 {
		t.Errorf("%v are judged twice", uses)
	}
}
