package submit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

func TestPassVariables(t *testing.T) {
	type vars = map[string]string
	env, home := t.TempDir(), t.TempDir()
	t.Chdir(t.TempDir())
	t.Setenv("HOME", home)
	t.Setenv("PYTHONNOUSERSITE", "")
	for name, text := range (vars{
		env + "/conda-meta/state":                                `{"env_vars": {"HF_HOME": "/hub", "HF_HUB_OFFLINE": "0"}}`,
		env + "/etc/conda/activate.d/cuda.sh":                    "# NCCL_DEBUG=INFO\nexport CUDA_HOME=$CONDA_PREFIX",
		env + "/lib/python3.12/site-packages/twice.py":           "",
		home + "/.local/lib/python3.12/site-packages/twice.py":   "",
		home + "/.local/lib/python3.12/site-packages/extra/x.py": "",
		home + "/.local/lib/python3.9/site-packages/old.py":      "",
		"train.py": `os.environ.get("FOLD")`,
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
	for name, c := range map[string]struct {
		request    api.AddRequest
		laptop     bool
		have, want vars
		warning    string
	}{
		"all":         {request: job("-N1"), have: vars{"A": "{x}\n", "HOME": "/h", "CVLAB_TOKEN": "t", "RANK": "1", "BASH_FUNC_f%%": "", "PATH": env + "/bin:/tools"}, want: vars{"A": "{x}\n", "PATH": "/tools"}},
		"none":        {request: job("--export=NONE"), have: vars{"A": "1", "HF_TOKEN": "hf_12345678"}},
		"list":        {request: job("--export=A,B=2"), have: vars{"A": "1", "B": "1", "C": "1"}, want: vars{"A": "1", "B": "2"}},
		"unfit":       {request: job("-N1"), have: vars{"A": "1", "BIG": strings.Repeat("x ", 40_000), "ODD": "\xff"}, want: vars{"A": "1"}, warning: ": BIG, ODD ("},
		"credentials": {request: job("-N1"), have: vars{"HF_TOKEN": "hf_12345678", "STORED_TOKEN": "x12345678", "https_proxy": "a:b@proxy", "DB_PASSWORD": "horsebattery"}, warning: ": the credentials DB_PASSWORD, HF_TOKEN, https_proxy ("},
		"laptop":      {request: job("-N1"), laptop: true, have: vars{"DATA": "/only/there", "JAVA_HOME": home, "Path": "x"}, want: vars{"DATA": "/only/there"}, warning: ": JAVA_HOME ("},
		"command": {
			request: api.AddRequest{Command: []string{"python", "train.py"}, Environment: env, Env: vars{"TF_X": ""}},
			have:    vars{"FOLD": "3", "EDITOR": "vi", "NCCL_DEBUG": "INFO", "HF_HOME": "/hub", "HF_HUB_OFFLINE": "1", "CUDA_HOME": env, "TF_X": "1", "CUDA_VISIBLE_DEVICES": "0"},
			warning: ": FOLD, HF_HUB_OFFLINE, NCCL_DEBUG (",
		},
	} {
		var out strings.Builder
		here := &caller{
			ios: &term.IO{Stderr: &out}, variables: c.have, onMachine: func() bool { return !c.laptop },
			secrets: func(string) []api.ReceivedSecret { return []api.ReceivedSecret{{Name: "STORED_TOKEN"}} },
		}
		here.passVariables(&c.request, lookHere(c.request))
		if diff := cmp.Diff(c.want, c.request.Exported, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s (-want +exported):\n%s", name, diff)
		}
		if !strings.Contains(out.String(), c.warning) || (c.warning == "" && out.Len() > 0) {
			t.Errorf("%s: printed %q, want %q", name, &out, c.warning)
		}
	}
	var out strings.Builder
	(&caller{ios: &term.IO{Stderr: &out}}).warnUserSite([]string{env})
	if !strings.Contains(out.String(), ": twice, extra;") {
		t.Errorf("the warning about user packages is %q", &out)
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
