//go:build unix

package finddata

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// describe lists the inputs that were found: +shipped, data[only]~omitted, file!, local?, ^unreachable,
// *unsearchable and -left.
func describe(found Result, code *ship.Snapshot, home string) string {
	var all []string
	for _, name := range slices.Sorted(slices.Values(code.Named)) {
		all = append(all, "+"+name)
	}
	for _, f := range found.Datasets {
		all = append(all, spec.FormatDataset(f.Input))
	}
	for _, d := range found.Directories {
		switch {
		case d.File:
			all = append(all, d.Path+"!")
		case len(d.Only) > 0:
			all = append(all, fmt.Sprint(d.Path, d.Only))
		default:
			all = append(all, d.Path)
		}
		for _, name := range slices.AppendSeq(d.Except, maps.Keys(d.Links)) {
			all[len(all)-1] += "~" + name
		}
	}
	for _, dir := range found.LocalData {
		all = append(all, dir+"?")
	}
	if found.Unreachable != "" {
		all = append(all, "^"+found.Unreachable)
	}
	if found.Unsearchable != "" {
		all = append(all, "*"+found.Unsearchable)
	}
	for _, left := range found.Left {
		all = append(all, "-"+left.Name)
	}
	return strings.ReplaceAll(strings.Join(all, " "), home, "@")
}

// The cases that name a published program have its way of using a path, which requires a rule.
func TestWhatFollowsFromAMachine(t *testing.T) {
	needs.Program(t, "git", "git")
	const pets, old = "p/data/pets/1.png p/data/junk/a ", "p/runs/a/best.pt p/runs/a/last.pt p/runs/b/best.pt "
	const trains = "if exists('out/ckpt.pt'): load(join(out_dir, 'ckpt.pt'))\nout_dir = 'out'\ntorch.save(state, join(out_dir, 'ckpt.pt'))"
	type texts = map[string]string
	var many string
	for i := range manyFiles {
		many += fmt.Sprintf("p/images/%d.png ", i)
	}
	for name, c := range map[string]struct {
		files, ignored, script, args, registered, large string
		texts                                           texts
		want, linked                                    string
		waits                                           bool
	}{
		"named by the script": {
			files: "p/pretrained/backbone.pth p/pretrained/other.pth p/.env p/local.yaml p/notes.txt", ignored: "pretrained/ .env local.yaml notes.txt",
			script: `open(".env"); open("local.yaml"); exists("pretrained/backbone.pth")`, want: "+.env +local.yaml +pretrained/backbone.pth",
		},
		"named by an ignored config": {
			files: "p/weights/a.pth", ignored: "weights local.yaml", script: `open("local.yaml")`, texts: texts{"local.yaml": "pretrained: weights/a.pth"},
			want: "+local.yaml +weights/a.pth",
		},
		"joined":                 {files: "p/w/a.npy p/w/b.npy", ignored: "w", script: `np.load(Path("w") / "a.npy")`, want: "+w/a.npy"},
		"template":               {files: "p/w/a.npy p/w/b.npy p/w/x.log p/w/README", ignored: "*.npy *.log", script: `np.load(f"w/{name}.npy")`, want: "+w/"},
		"behind a link":          {files: "disk/a.pth p/w>@/disk", ignored: "w", args: "--init w/a.pth", want: "+w/a.pth"},
		"too large":              {files: "p/w/a.pth", large: "p/w/a.pth", ignored: "w", args: "--init w/a.pth", want: "@/p/w/a.pth!", linked: "w/a.pth"},
		"thousands of files":     {files: many, ignored: "images", script: `ImageFolder("images")`, want: "@/p/images", linked: "images"},
		"a key is no path":       {files: "p/images/a.png", ignored: "images", script: `batch["images"]`},
		"credentials":            {files: "p/id_rsa p/.netrc", ignored: "id_rsa .netrc", script: `open("id_rsa")`, args: ".netrc", want: "+.netrc -id_rsa"},
		"environment":            {files: "p/env/pyvenv.cfg p/env/bin/python", ignored: "env", args: "env/bin/python", linked: "env"},
		"outside":                {files: "w/a.pth w/b.pth w/c.pth .bashrc", script: "load('@/w/b.pth')\nsave(x, '@/w/c.pth')", args: "--ckpt ~/w/a.pth ~/.bashrc /etc/passwd", want: "@/w/a.pth! @/w/b.pth! -@/w/c.pth"},
		"deeplab-xception":       {files: "datasets/voc/a", script: "from mypath import Path", texts: texts{"mypath.py": "return '@/datasets/voc/'", "other.py": "'@/datasets' # __main__"}, want: "@/datasets/voc"},
		"read by a module":       {files: "d/voc/a d/a/a d/b/a", script: "import cfg; listdir(cfg.ROOT)", texts: texts{"cfg.py": "ROOT = '~/d/voc'\nfonts = '~/d/a'\nsave_dir = '~/d/b'"}, want: "@/d/voc"},
		"a cache of the account": {files: ".cache/data/a", script: "import m", texts: texts{"m.py": "listdir('~/.cache/data')"}},
		"appended":               {files: "data/a", script: "name = root + '@/data'"},
		"ssd.pytorch":            {files: "data/VOCdevkit/a data/coco/a", ignored: "nothing", script: "import voc", texts: texts{"voc.py": `VOC_ROOT = osp.join(HOME, "data", "VOCdevkit/")`}, want: "@/data/VOCdevkit"},
		"a replaced default":     {files: "d/voc/a d/coco/a", script: "add_argument('--data', default='@/d/coco')", args: "--data @/d/voc", want: "@/d/voc"},
		"beside":                 {files: "other/a/best.pt other/a/last.pt", args: "--ckpt ../other/a/best.pt", want: "@/other/a/best.pt!"},
		"too far up":             {files: "w/a.pth", script: `exists("../../BASE/w/a.pth")`, want: "^../../BASE"},
		"too far, but replaced":  {files: "w/a.pth", script: `default="../../BASE/w/a.pth"`, args: "--init @/w/a.pth", want: "@/w/a.pth!"},
		"too far, but unused":    {files: "w/a.pth", texts: texts{"other.py": `load("../../BASE/w/a.pth") # __main__`}},
		"without its siblings":   {files: old, ignored: "runs", args: "--ckpt runs/a/best.pt --name b", want: "+runs/a/best.pt"},
		"tested by a script":     {files: old, ignored: "runs", args: "job.sh", texts: texts{"job.sh": "[ -f runs/a/last.pt ] && a=runs/a/last.pt\nfit runs/b/best.pt $a"}, want: "+runs/b/best.pt -runs/a/last.pt"},
		"a run's directory":      {files: old, ignored: "runs", args: "--resume runs/a", want: "+runs/a/"},
		"output directory":       {files: old, ignored: "runs", args: "--out runs/a", want: "-runs/a"},
		"old results":            {files: "p/results/a.json", ignored: "results", script: `open(f"results/{n}.json", "w")`, want: "-results"},
		"only loaded":            {files: "p/checkpoints/best.pt p/checkpoints/1.pt", ignored: "checkpoints", script: `torch.load("checkpoints/best.pt")`, want: "+checkpoints/best.pt"},
		"loaded by another":      {files: "p/best.pt", ignored: "*.pt", script: "model.eval()", texts: texts{"eval.py": `torch.load("best.pt")`}},
		"pytorch-template":       {files: old + "p/runs/a/config.json p/runs/b/config.json", ignored: "runs", script: "name = resume.parent / 'config.json'\nwrite_json(c, save_dir / 'config.json')", texts: texts{"conf.json": `{"save_dir": "runs/"}`}, args: "-c conf.json -r runs/a/best.pt", want: "+runs/a/best.pt +runs/a/config.json -runs"},
		"pytorch-cifar":          {files: "p/checkpoint/ckpt.pth", ignored: "checkpoint", script: "load('./checkpoint/ckpt.pth')\nsave(s, './checkpoint/ckpt.pth')", want: "-checkpoint/ckpt.pth"},
		"nanoGPT, training":      {files: "p/out/ckpt.pt", ignored: "*.pt", script: trains, want: "-out/ckpt.pt"},
		"nanoGPT, sampling":      {files: "p/out/ckpt.pt p/old/ckpt.pt", ignored: "*.pt", script: "\"\"\"see fit.py\"\"\"\nout_dir = 'out'\np = join(out_dir, 'ckpt.pt')\nload(p)", texts: texts{"fit.py": trains}, want: "+out/ckpt.pt"},
		"word_language_model":    {files: "p/model.pt", ignored: "*.pt", script: "add_argument('--checkpoint',\n  default='./model.pt')\nopen(args.checkpoint, 'rb')", want: "+model.pt"},
		"pytorch/examples":       {files: "p/gcn/a.npy", ignored: "*.npy", script: "import model", texts: texts{"gcn/model.py": "load('a.npy')"}},
		"yolov5":                 {files: old, ignored: "runs", script: "add_argument('--project', default='runs/a')\nw / 'best.pt'\nuse('runs')", want: "-runs/a/best.pt"},
		"lightning-hydra":        {files: "p/.env p/conf/local/mine.yaml p/conf/local/.gitkeep", ignored: ".env mine.yaml", script: "import rootutils\nmain('conf', 'base.yaml')", texts: texts{"conf/base.yaml": "- optional local: mine"}, want: "+.env +conf/local/mine.yaml"},
		"entries of data":        {files: pets, script: `glob("data/pets/*"); makedirs("data/processed")`, want: "@/p/data[pets processed]"},
		"all of data":            {files: pets, script: `CIFAR10("./data")`, want: "@/p/data"},
		"unused data":            {files: pets},
		"empty data":             {files: "p/data/", script: `makedirs("data/models")`, want: "@/p/data[models]", linked: "data"},
		"missing data":           {script: `CIFAR10("./data")`, want: "@/p/data", linked: "data"},
		"vn-food-app":            {script: "data_dir = 'data'\nif not os.path.exists(data_dir): download(data_dir)"},
		"missing, not ignored":   {ignored: "nothing", script: `CIFAR10("./data")`},
		"missing beside":         {script: `"../datasets/coco"`, want: "@/datasets[coco]"},
		"placeholders":           {files: "p/data/README.md p/data/raw/.gitkeep", ignored: "data/* !data/README.md", script: `"data"`, want: "@/p/data", linked: "data"},
		"beside shipped data":    {files: pets + "p/data/labels.csv", ignored: "data/* !data/labels.csv", script: "'data/pets', 1, 'data/labels.csv', 2, 'data/absent'\nmakedirs('data/new')", want: "@/p/data[absent labels.csv new pets]", linked: "data/pets"},
		"beside a dataset":       {files: pets, registered: "p/data/pets", script: `"data"`, want: "pets=data/pets @/p/data~pets"},
		"only a dataset":         {files: pets, registered: "p/data/pets", script: `"data/pets"`, want: "pets=data/pets"},
		"a cache beside it":      {files: pets, registered: "p/data/pets", script: `"data/pets", 1, "data/new"`, want: "pets=data/pets @/p/data[new pets]~pets"},
		"its archive":            {files: pets + "p/data/pets.zip p/data/b.zip", registered: "p/data/pets", script: `"data"`, want: "pets=data/pets @/p/data~pets~pets.zip"},
		"absolute parent":        {files: "disk/coco/a", registered: "disk/coco", args: "--root @/disk", want: "coco=@/disk/coco @/disk~coco"},
		"only shipped data":      {files: "p/data/labels.csv", ignored: "*.bin", script: `"data"`},
		"nanoGPT, after prepare": {files: "p/data/chars/prepare.py", ignored: "*.bin", script: `join("data", dataset)`, waits: true, want: "@/p/data"},
		"link in data":           {files: "disk/coco/a p/data/coco>@/disk/coco", script: `"data/coco"`, want: "@/disk/coco @/p/data[coco]~coco"},
		"shipped link":           {files: "disk/coco/a p/data>@/disk", ignored: "nothing", script: `"data/coco"`, want: "@/disk[coco]"},
		"nested":                 {files: pets, script: `"data/pets"`, args: "@/p/data/junk/a", want: "@/p/data[junk pets]"},
		"dataset that is wrong":  {files: pets, registered: "p/data/pets", args: "data/pets --out data/pets/cache", want: "@/p/data/pets?"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home := ship.Resolve(t.TempDir())
			if c.large != "" {
				create(t, home, c.large)
				c.files = ""
				if err := os.Truncate(filepath.Join(home, c.large), 2*manyBytes); err != nil {
					t.Fatal(err)
				}
			}
			p := project{files: c.files, texts: texts{"train.py": c.script, ".gitignore": "data/"}, command: "python train.py " + c.args, registered: c.registered}
			if c.ignored != "" {
				p.texts[".gitignore"] = strings.ReplaceAll(c.ignored, " ", "\n")
			}
			maps.Copy(p.texts, c.texts)
			for name, text := range p.texts {
				p.texts[name] = strings.ReplaceAll(text, "BASE", filepath.Base(home))
			}
			p.OnMachine = true
			p.Waits = c.waits
			found, code := p.find(t, home)
			if got := describe(found, code, home); got != strings.ReplaceAll(c.want, "BASE", filepath.Base(home)) {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if c.linked != "" && !slices.ContainsFunc(code.Files, func(f api.CodeFile) bool { return f.Link == filepath.Join(code.Root(), c.linked) }) {
				t.Errorf("%s is not linked: %v", c.linked, code.Files)
			}
			for _, f := range code.Files {
				if file, err := code.Open(f); err == nil {
					file.Close()
				} else if f.Link == "" {
					t.Error(err)
				}
			}
		})
	}
}

// The programs are ccarral/placas (MATLAB), ornellavolle/ImageClassification.jl, birosjh/libtorch_demo
// and ShineiArakawa/diffusion-model-cpp.
func TestOtherLanguages(t *testing.T) {
	t.Parallel()
	needs.Program(t, "git", "git")
	binary, err := os.ReadFile(needs.Program(t, "true", "coreutils"))
	if err != nil {
		t.Fatal(err)
	}
	const search = `for (auto& e : fs::recursive_directory_iterator(root))`
	type texts = map[string]string
	for name, c := range map[string]struct {
		command, tracked, registered, want string
		texts                              texts
	}{
		"R": {command: "Rscript train.R", want: "+w.rds @/p/data[train]", texts: texts{
			"train.R": `source("R/load.R"); data <- readRDS("w.rds")`, "R/load.R": `list.files(file.path("data", "train"))`, "test.R": `readRDS("old.rds")`,
		}},
		"R, from Python":       {command: "python a.py", want: "@/p/data", texts: texts{"a.py": `os.system("Rscript b.R")`, "b.R": `dir("data")`}},
		"R, beside":            {command: "Rscript a.R", want: "@/shared", texts: texts{"a.R": `list.files("../shared")`}},
		"Deep Learning with R": {command: "Rscript a.R", want: "@/shared", texts: texts{"a.R": `base_dir <- "~/shared"`}},
		"MATLAB, beside":       {command: "octave a.m", want: "@/shared", texts: texts{"a.m": `load('../shared')`}},
		"placas":               {command: "octave --eval train", want: "+img/a.jpg", texts: texts{"train.m": `dirs = dir('img/*.jpg');`}},
		"ImageClassification":  {command: "julia load.jl", want: "@/p/data[train]", texts: texts{"load.jl": `joinpath(dirname(@__FILE__), "data", "train")`}},
		"libtorch_demo":        {command: "./demo", want: "@/p/data[train]", texts: texts{"src/demo.cpp": `fs::current_path() / "data/train";`}},
		"no readable source":   {command: "./demo", want: "@/p/data", texts: texts{"plot.py": "show()"}},
		"only an extension":    {command: "python a.py", texts: texts{"a.py": `load("op.cpp")`, "op.cpp": `"data"`, "plot.m": `dir('data')`}},

		"diffusion-model-cpp": {command: "./demo c.json", tracked: "labels.csv", want: "@/p/data *data", texts: texts{"a.cpp": search, "c.json": `{"root": "data"}`}},
		"its subdirectory":    {command: "./demo c.json", tracked: "labels.csv", want: "@/p/data[train]", texts: texts{"a.cpp": search, "c.json": `{"data": "data/train"}`}},
		"nothing tracked":     {command: "./demo data", want: "@/p/data", texts: texts{"a.cpp": search}},
		"registered":          {command: "./demo data", tracked: "labels.csv", registered: "p/data/train", want: "train=data/train", texts: texts{"a.cpp": search}},
		"Julia's walkdir":     {command: "julia a.jl", tracked: "labels.csv", want: "@/p/data *data", texts: texts{"a.jl": `for (top, _, files) in walkdir("data")`}},
		"GNU grep":            {command: "sh a.sh", tracked: "labels.csv", want: "@/p/data *data", texts: texts{"a.sh": "grep -rl cat data/"}},
		"Bash's globstar":     {command: "bash a.sh", tracked: "labels.csv", want: "@/p/data *data", texts: texts{"a.sh": "shopt -s nullglob globstar\nls data/**/*.png"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home := ship.Resolve(t.TempDir())
			p := project{command: c.command, registered: c.registered, texts: c.texts}
			p.files = "p/data/train/cat/1.png p/data/labels.csv p/img/a.jpg p/w.rds p/old.rds shared/a.png"
			p.texts[".gitignore"] = "img\n*.rds\ndata/*\n!data/" + c.tracked
			p.OnMachine = true
			create(t, home, "p/")
			if err := os.WriteFile(filepath.Join(home, "p", "demo"), binary, 0o755); err != nil {
				t.Fatal(err)
			}
			if found, code := p.find(t, home); describe(found, code, home) != c.want {
				t.Errorf("got %q, want %q", describe(found, code, home), c.want)
			}
		})
	}
}

// demo.sh of stanfordnlp/GloVe begins with make, and deepmatcher checks its cache with getmtime. CMake,
// Ninja, Cargo, Snakemake and setuptools' build_ext also skip what is newer than its sources.
func TestFilesKeepTheirTimesIfTheProgramComparesThem(t *testing.T) {
	t.Parallel()
	needs.Program(t, "git", "git")
	for command, want := range map[string]bool{"sh demo.sh": true, "python cached.py": true, "python plain.py": false} {
		p := project{command: command, texts: map[string]string{"demo.sh": "make", "cached.py": "os.path.getmtime(path)", "plain.py": "gym.make(name)"}}
		_, code := p.find(t, ship.Resolve(t.TempDir()))
		if got := slices.ContainsFunc(code.Files, func(f api.CodeFile) bool { return f.Modified != 0 }); got != want {
			t.Errorf("%s: got %t, want %t", command, got, want)
		}
	}
}

func TestInDoubtTheUserDecides(t *testing.T) {
	needs.Program(t, "git", "git")
	for want, ask := range map[string]func(string) (bool, bool){
		"+out.txt -model.pt": nil,
		"+model.pt +out.txt": func(string) (bool, bool) { return true, true },
		"-model.pt -out.txt": func(string) (bool, bool) { return false, true },
	} {
		home := ship.Resolve(t.TempDir())
		p := project{files: "p/model.pt p/out.txt", command: "python train.py"}
		p.texts = map[string]string{"train.py": "use('model.pt')\nuse('out.txt')", ".gitignore": "model.pt\nout.txt"}
		p.Ask = ask
		found, code := p.find(t, home)
		if got := describe(found, code, home); got != want || (len(found.Missed) > 0) != (ask == nil) {
			t.Errorf("got %q and missed %q, want %q", got, found.Missed, want)
		}
	}
}
