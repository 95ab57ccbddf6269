package submit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestPassVariables(t *testing.T) {
	type vars = map[string]string
	env, home := t.TempDir(), t.TempDir()
	t.Chdir(t.TempDir())
	t.Setenv("HOME", home)
	t.Setenv("PYTHONNOUSERSITE", "")
	t.Setenv("CONDA_PREFIX", env)
	for name, text := range (vars{
		env + "/conda-meta/history":                              "",
		env + "/lib/python3.12/site-packages/twice.py":           "",
		home + "/.local/lib/python3.12/site-packages/twice.py":   "",
		home + "/.local/lib/python3.12/site-packages/extra/x.py": "",
		home + "/.local/lib/python3.9/site-packages/old.py":      "",
	}) {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	job := func(option string) api.AddRequest {
		return api.AddRequest{Sbatch: true, Script: "#!/bin/sh\n#SBATCH " + option + "\ntrue\n"}
	}
	train := []string{"python", "train.py"}
	for name, c := range map[string]struct {
		request    api.AddRequest
		laptop     bool
		have, want vars
	}{
		"all":         {request: job("-N1"), have: vars{"A": "{x}\n", "HOME": "/h", "CVLAB_TOKEN": "t", "RANK": "1", "BASH_FUNC_f%%": "", "PATH": env + "/bin:/tools"}, want: vars{"A": "{x}\n", "PATH": "/tools"}},
		"none":        {request: job("--export=NONE"), have: vars{"A": "1"}},
		"list":        {request: job("--export=A,B=2"), have: vars{"A": "1", "B": "1", "C": "1"}, want: vars{"A": "1", "B": "2"}},
		"unfit":       {request: job("-N1"), have: vars{"A": "1", "BIG": strings.Repeat("x ", 40_000), "ODD": "\xff"}, want: vars{"A": "1"}},
		"credentials": {request: job("-N1"), have: vars{"HF_TOKEN": "hf_12345678", "https_proxy": "a:b@proxy", "DB_PASSWORD": "horsebattery"}},
		"laptop":      {request: job("-N1"), laptop: true, have: vars{"DATA": "/only/there", "http_proxy": "office", "Path": "x"}, want: vars{"DATA": "/only/there"}},
		"command":     {request: api.AddRequest{Command: train, Env: vars{"TF_X": ""}}, have: vars{"FOLD": "3", "TF_X": "1", "CUDA_VISIBLE_DEVICES": "0"}, want: vars{"FOLD": "3"}},
		"image":       {request: api.AddRequest{Command: train, Image: "box"}, have: vars{"FOLD": "3", "PATH": "/tools", "LD_LIBRARY_PATH": "/lib", "CC": env + "/bin/gcc"}, want: vars{"FOLD": "3"}},
		"from a run": {
			request: api.AddRequest{Command: train},
			have:    vars{"CVLAB_EXPERIMENT": "7", "CVLAB_SECRETS": "BUCKET", "BUCKET": "b", "FOLD": "3", "OMP_NUM_THREADS": "8", "PATH": "/run/7/bin"},
			want:    vars{"FOLD": "3"},
		},
	} {
		here := &caller{variables: c.have, onMachine: func() bool { return !c.laptop }}
		here.passVariables(&c.request, lookHere(c.request))
		if diff := cmp.Diff(c.want, c.request.Exported, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +exported):\n%s", name, diff)
		}
	}
	var out strings.Builder
	(&caller{ios: &term.IO{Stderr: &out}}).warnUserSite([]string{env})
	if !strings.Contains(out.String(), ": twice, extra;") {
		t.Errorf("the warning about user packages is %q", &out)
	}
}

func TestNoteVariables(t *testing.T) {
	t.Chdir(t.TempDir())
	var out strings.Builder
	here := &caller{
		ios: &term.IO{Stderr: &out}, onMachine: func() bool { return true },
		secrets: func(string) []api.ReceivedSecret {
			return []api.ReceivedSecret{{Name: "STORED_TOKEN"}, {Name: "BUCKET"}}
		},
		variables: map[string]string{
			"FOLD": "3", "SEED": "1", "ROOT": "/data", "EDITOR": "vi", "OLD": "1", "LD_LIBRARY_PATH": "/lib", "ODD": "\xff", "BUCKET": "b",
			"DB_PASSWORD": "horsebattery", "STORED_TOKEN": "x12345678", "GITHUB_TOKEN": "x12345678", "HF_TOKEN": "hf_12345678", "WANDB_API_KEY": "x12345678",
		},
	}
	r := api.AddRequest{Command: []string{"sh", "-c", `LD_LIBRARY_PATH=.:$LD_LIBRARY_PATH train "$FOLD"`}}
	here.passVariables(&r, lookHere(r))
	here.noteVariables(&r, lookHere(r), []ship.Source{
		{Name: "lib/util.py", Text: "os.environ.get(\n'SEED'), os.getenv('ODD'), environ['DB_PASSWORD'], getenv('STORED_TOKEN'), getenv('BUCKET')\n# getenv('OLD')"},
		{Name: "conf/data.yaml", Text: "root: ${oc.env:ROOT,data}"},
		// karpathy/nanoGPT leaves it to the libraries to read their credentials.
		{Name: "train.py", Text: "    import wandb\nmodel_hf = GPT2LMHeadModel.from_pretrained(model_type)"},
	})
	want := &fsm.Terminal{Variables: []string{"FOLD", "ROOT", "SEED"}, Left: []fsm.LeftBehind{
		{Name: "DB_PASSWORD", Cause: fsm.LeftSecret}, {Name: "HF_TOKEN", Cause: fsm.LeftSecret},
		{Name: "ODD", Cause: fsm.LeftValue}, {Name: "WANDB_API_KEY", Cause: fsm.LeftSecret},
	}}
	if diff := cmp.Diff(want, r.Terminal); diff != "" || r.Exported["BUCKET"] != "" {
		t.Errorf("exported %v (-want +noted):\n%s", r.Exported, diff)
	}
	if !strings.Contains(out.String(), "cvlab secret set DB_PASSWORD") || !strings.Contains(out.String(), "values of ODD") {
		t.Errorf("printed %q", &out)
	}
}

func TestWarnDroppedHooks(t *testing.T) {
	for _, c := range []struct {
		path         string
		environments []string
		warns        bool
	}{{".", nil, true}, {".:$PYTHONPATH", nil, false}, {".", []string{"/env"}, false}} {
		var out strings.Builder
		r := api.AddRequest{Sbatch: true, Script: "#!/bin/sh\nexport PYTHONPATH=" + c.path + "\npython train.py\n"}
		(&caller{ios: &term.IO{Stderr: &out}}).warnDroppedHooks(&r, lookHere(r), c.environments)
		if strings.Contains(out.String(), "PYTHONPATH") != c.warns {
			t.Errorf("%+v: printed %q", c, &out)
		}
	}
}
