//go:build unix

package finddata

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// create makes the entries "dir/", "file" and "link>target" below root.
func create(t *testing.T, root, entries string) {
	t.Helper()
	for entry := range strings.FieldsSeq(entries) {
		name, target, isLink := strings.Cut(entry, ">")
		err := os.MkdirAll(filepath.Dir(root+"/"+name), 0o755)
		if err == nil && isLink {
			err = os.Symlink(strings.Replace(target, "@", root, 1), filepath.Join(root, name))
		} else if err == nil && !strings.HasSuffix(name, "/") {
			err = os.WriteFile(filepath.Join(root, name), []byte("x"), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func registered(dir string) api.Dataset {
	name := strings.TrimPrefix(filepath.Base(dir), "models--")
	return api.Dataset{
		Name: name, Ref: name, Owner: "ana", Path: dir, Hub: localdata.HubOf(dir, dir).Library,
		Versions: []api.DatasetVersion{{Version: 1, CreatedAt: time.Now(), Holders: []api.TreeHolder{{State: api.HolderComplete}}}},
	}
}

// project is a submission from @/p, where @ is a temporary home directory.
type project struct {
	// files is an argument of create, and texts has the content of further files.
	files                         string
	texts                         map[string]string
	command, registered, datasets string
	// Submission may have OnMachine and Ask.
	Submission
}

func (p project) find(t *testing.T, home string) (found Result, code *ship.Snapshot) {
	t.Helper()
	create(t, home, "p/ "+p.files)
	args := strings.Fields(strings.ReplaceAll(p.command, "@", home))
	for file, text := range p.texts {
		create(t, home, "p/"+file)
		text = strings.ReplaceAll(text, "@", home)
		if err := os.WriteFile(filepath.Join(home, "p", file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if slices.Contains(args, file) {
			p.Named = append(p.Named, ship.Source{Name: file, Text: text})
		}
	}
	var all []api.Dataset
	for dir := range strings.FieldsSeq(p.registered) {
		all = append(all, registered(filepath.Join(home, dir)))
	}
	located := Locate(all)
	made, err := spec.Make(spec.Request{Command: args, Datasets: strings.Fields(p.datasets)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	p.Spec = &made.Spec
	p.Getenv = func(name string) string { return map[string]string{"HOME": home}[name] }
	tree := ship.Tree{Dir: filepath.Join(home, "p"), Mentioned: args, OnMachine: p.OnMachine, Complete: func(s *ship.Snapshot) {
		p.Code = s
		found = Find(t.Context(), p.Submission, located)
	}}
	for _, d := range located {
		tree.Datasets = append(tree.Datasets, d.Dirs...)
	}
	if code, err = ship.Take(t.Context(), tree); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { code.Close() })
	return found, code
}

// From a laptop no data can follow, so what is not registered restricts the run.
func TestFind(t *testing.T) {
	needs.Program(t, "git", "git")
	const pets, model = "p/data/pets/cat/1.png ", ".cache/huggingface/hub/models--lab--tiny"
	const two, both = "disk/coco/a disk/voc/a ", "disk/coco disk/voc"
	module := map[string]string{"paths.py": "roots = ['@/disk/coco', '@/disk/voc']"}
	configs := map[string]string{"configs/a1.yaml": "root: @/disk/coco", "configs/b2.yaml": "root: @/disk/voc"}
	for name, c := range map[string]struct {
		files, ignored, script, args, registered, datasets string
		want                                               string // datasets, then local data
		notShipped, linked, undecided                      string
		sources                                            map[string]string // files that the command does not name
	}{
		"unregistered":        {files: pets + "p/data/junk/a", script: `glob("data/pets/*/*.png")`, want: "@/p/data/pets"},
		"registered":          {files: pets + "p/data/junk/a", script: `glob("data/pets/*/*.png")`, registered: "p/data/pets", want: "pets=data/pets"},
		"joined":              {files: pets + "p/data/junk/a", script: `join("data", "pets"); Path("./data") / "pets"`, registered: "p/data/pets", want: "pets=data/pets"},
		"parent":              {files: pets + "p/data/more/a p/data/pets.tar", script: `root = "./data"`, registered: "p/data/pets", want: "pets=data/pets @/p/data/more"},
		"a file beside":       {files: pets + "p/data/split.csv", script: `"data/pets", "data/split.csv"`, registered: "p/data/pets", want: "pets=data/pets @/p/data/split.csv"},
		"subdirectory":        {files: pets, script: `f"{root}/data/pets"`, registered: "p/data", want: "data=data"},
		"only on a machine":   {script: `"data/pets"`, registered: "p/data/pets", want: "pets=data/pets"},
		"requested":           {files: pets, script: `"data"`, datasets: "other=data/pets"},
		"not used":            {files: pets, script: "import torch.utils.data\n# 'data/pets'\ndata = batch[\"data\"]\nx = data/255; y = {'data': '/mnt/data'}", registered: "p/data/pets"},
		"downloaded":          {files: "p/data/.gitkeep p/data/empty/", script: `CIFAR10("data", download=True)`},
		"written":             {files: pets, args: "--out data/pets"},
		"written and read":    {files: pets, args: "data/pets --out data/pets/cache", registered: "p/data/pets", want: "@/p/data/pets"},
		"all of it written":   {files: pets, args: "data --out data/cache", registered: "p/data", want: "@/p/data", linked: "data"},
		"partly ignored":      {files: pets + "p/data/README.md", ignored: "data/*\n!data/README.md", script: `"data"`, want: "@/p/data/pets"},
		"partly, registered":  {files: pets + "p/data/README.md", ignored: "data/*\n!data/README.md", script: `"data/pets"`, registered: "p/data", want: "data=data"},
		"tracked script":      {files: "p/data/c/prepare.py p/data/c/a.bin", ignored: "*.bin", script: `"data/c/a.bin"`, registered: "p/data/c", want: "c=data/c"},
		"only ignored files":  {files: pets, ignored: "*.png", script: `"data/pets"`, want: "@/p/data/pets", linked: "data", notShipped: "data"},
		"ignored classes":     {files: pets + "p/data/labels.csv", ignored: "*.png", script: `"data"`, want: "@/p/data/pets", linked: "data/pets"},
		"ignored files":       {files: "p/data/a.png p/data/labels.csv", ignored: "*.png", script: `"data"`, want: "@/p/data/a.png"},
		"not ignored":         {files: "p/images/1.png", ignored: "nothing", registered: "p/images", want: "images=images", notShipped: "images/1.png"},
		"another name":        {files: "p/images/1.png", ignored: "images", script: `"images"`, registered: "p/images", want: "images=images"},
		"named":               {files: "p/images/1.png p/results/a", ignored: "images\nresults", args: "images --resume results/a"},
		"beside":              {files: "datasets/coco/a datasets/voc/a", script: `"../datasets/coco"`, registered: "datasets/coco datasets/voc", want: "coco=../datasets/coco"},
		"ignored link":        {files: "disk/coco/a p/data>@/disk/coco", ignored: "data", script: `"data"`, want: "@/p/data"},
		"link into":           {files: "disk/coco/train/a p/data>@/disk/coco/train", ignored: "nothing", script: `"data"`, registered: "disk/coco", want: "coco:train=data"},
		"shipped link":        {files: "disk/coco/a p/data/coco>@/disk/coco", ignored: "nothing", script: `"data/coco"`, want: "@/disk/coco"},
		"link in data":        {files: "disk/coco/a p/data/c>@/disk/coco", script: `"data"`, registered: "disk/coco", want: "coco=data/c"},
		"registered by link":  {files: "disk/coco/a mnt>disk", args: "@/disk/coco/a", registered: "mnt/coco", want: "coco=@/disk/coco"},
		"absolute":            {files: "disk/coco/a disk/out/a", args: "@/disk/coco --save-dir @/disk/out @/disk/missing @ /usr/lib", want: "@/disk/coco"},
		"absolute link":       {files: "disk/coco/train/a mnt>disk", args: "--data=@/mnt/coco/train", registered: "disk/coco", want: "coco=@/mnt/coco"},
		"absolute parent":     {files: "disk/coco/a disk/voc/a", args: "@/disk", registered: "disk/coco", want: "coco=@/disk/coco @/disk/voc"},
		"one version":         {files: "disk/coco/a", args: "@/disk/coco", datasets: "coco@3", registered: "disk/coco", want: "coco@3=@/disk/coco"},
		"in the script":       {files: "disk/coco/a disk/voc/a disk/fonts/a", script: "a = '@/disk/coco'\ndata_dir = '@/disk/voc'\nb = '@/disk/fonts'", registered: "disk/coco", want: "coco=@/disk/coco @/disk/voc"},
		"in a module":         {files: two, script: "import paths", sources: module, registered: "disk/voc", want: "voc=@/disk/voc"},
		"in another program":  {files: two, sources: module, registered: both},
		"module, named":       {files: two, script: "import paths", args: "--set voc", sources: module, registered: both, want: "voc=@/disk/voc"},
		"module, requested":   {files: two, script: "import paths", datasets: "voc", sources: module, registered: both, want: "voc=@/disk/voc"},
		"module, joined":      {files: two, script: "import paths", sources: map[string]string{"paths.py": "join('@/disk', 'voc')"}, registered: both, want: "voc=@/disk/voc"},
		"configs":             {files: two, sources: configs, registered: both, want: "coco=@/disk/coco voc=@/disk/voc", undecided: "coco voc"},
		"configs, named":      {files: two, args: "b2", sources: configs, registered: both, want: "voc=@/disk/voc"},
		"root":                {files: two, args: "--data-root @/disk", registered: both, want: "coco=@/disk/coco voc=@/disk/voc", undecided: "coco voc"},
		"root, requested":     {files: two + "disk/other/a", args: "--data-root @/disk", datasets: "voc", registered: both, want: "voc=@/disk/voc"},
		"template, requested": {files: two, script: "f'@/disk/{name}'", datasets: "voc", registered: both, want: "voc=@/disk/voc"},
		"link, requested":     {files: two + "p/data>@/disk", ignored: "data", script: `CIFAR10(root="./data")`, datasets: "voc", registered: both},
		"environment":         {files: "p/env/pyvenv.cfg p/env/bin/python", ignored: "env", args: "env/bin/python @/p/env"},
		"model":               {files: model + "/snapshots/a/b", script: `from_pretrained("lab/tiny")`, registered: model, want: "lab--tiny=.cvlab-weights/lab--tiny"},
		"another model":       {files: model + "/snapshots/a/b", script: `from_pretrained("lab/large")`, registered: model},
		"torch cache":         {files: ".cache/torch/hub/checkpoints/a", script: `resnet18(weights=ResNet18_Weights.DEFAULT)`, registered: ".cache/torch", want: "torch=.cvlab-weights/torch"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home := ship.Resolve(t.TempDir())
			texts := map[string]string{"train.py": c.script, ".gitignore": cmp.Or(c.ignored, "data/")}
			maps.Copy(texts, c.sources)
			p := project{files: c.files, texts: texts, command: "python train.py " + c.args, registered: c.registered, datasets: c.datasets}
			found, code := p.find(t, home)
			var got []string
			for _, f := range found.Datasets {
				got = append(got, spec.FormatDataset(f.Input))
			}
			if got := strings.ReplaceAll(strings.Join(append(got, found.LocalData...), " "), home, "@"); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			var undecided []string
			for _, d := range found.Undecided {
				undecided = append(undecided, d.Name)
			}
			if strings.Join(undecided, " ") != c.undecided {
				t.Errorf("%v are undecided, want %q", undecided, c.undecided)
			}
			if c.linked != "" && !slices.ContainsFunc(code.Files, func(f api.CodeFile) bool { return f.Link == filepath.Join(code.Root(), c.linked) }) {
				t.Errorf("%s is not linked: %v", c.linked, code.Files)
			}
			for _, f := range code.Files {
				if c.linked != "" && strings.HasPrefix(strings.TrimPrefix(f.Path, ".cvlab/inside/"), c.linked+"/") {
					t.Errorf("%s is below a link", f.Path)
				}
			}
			if _, shipped := code.Shipped()[filepath.Join(code.Root(), c.notShipped)]; shipped && c.notShipped != "" {
				t.Errorf("%s is uploaded", c.notShipped)
			}
		})
	}
}

func TestAPathOnAnotherMachineIsNoEvidence(t *testing.T) {
	home := ship.Resolve(t.TempDir())
	create(t, home, "here/a there/a")
	for _, c := range []struct {
		ref, dir, marked string
		want             bool
	}{
		{"bo/d", "here", "there", false}, {"d", "here", "there", false},
		{"bo/d", "absent", "there", false}, {"d", "absent", "there", true},
		{"bo/d", "here", "here", true}, // a file server
	} {
		d := registered(filepath.Join(home, c.dir))
		d.Name = "d"
		d.Ref = c.ref
		d.BootID = "another"
		d.Mark = localdata.Mark(filepath.Join(home, c.marked))
		if dirs := Locate([]api.Dataset{d})[0].Dirs; len(dirs) > 0 != c.want {
			t.Errorf("%+v: got %v", c, dirs)
		}
	}
}

func TestModified(t *testing.T) {
	dir := t.TempDir()
	create(t, dir, "cat/1.png")
	d := Locate([]api.Dataset{registered(dir)})[0]
	if name := d.Modified(); name != "" {
		t.Errorf("%s counts as modified", name)
	}
	recorded := time.Now().Add(-time.Hour)
	file := filepath.Join(dir, "cat", "1.png")
	for _, name := range []string{dir, filepath.Dir(file)} {
		if err := os.Chtimes(name, recorded, recorded); err != nil {
			t.Fatal(err)
		}
	}
	if d.Versions[0].CreatedAt = recorded; d.Modified() != file {
		t.Errorf("got %q, want %s", d.Modified(), file)
	}
}

func TestWithoutOtherPrograms(t *testing.T) {
	code := []ship.Source{
		{Name: "train.py", Text: "import loader"}, {Name: "loader.py"}, {Name: "eval.py", Text: "usage: eval.py"}, {Name: "get-data.sh"},
		{Name: "sets/__init__.py"}, {Name: "sets/pets.py"}, {Name: "base.yaml"},
	}
	command := []ship.Source{{Text: "python train.py"}}
	var kept []string
	for _, s := range withoutOtherPrograms(slices.Clone(code), command, code[:1]) {
		kept = append(kept, s.Name)
	}
	if got, want := strings.Join(kept, " "), "train.py loader.py sets/__init__.py sets/pets.py base.yaml"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := withoutOtherPrograms(slices.Clone(code), command, nil); len(got) != len(code) {
		t.Errorf("without a named script, only these are kept: %v", got)
	}
}

func TestWithMakesAnOutsidePathFollow(t *testing.T) {
	needs.Program(t, "git", "git")
	home := t.TempDir()
	p := project{files: "p/a.py p/own/a runs/old/last.pt", command: "python a.py"}
	p.OnMachine = true
	p.With = []string{home + "/runs/old", home + "/p/own", home + "/missing", home}
	found, _ := p.find(t, home)
	if len(found.Directories) != 1 || found.Directories[0].Path != home+"/runs/old" {
		t.Errorf("got %+v, want only runs/old", found.Directories)
	}
}
