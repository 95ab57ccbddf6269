//go:build full

package containers

import (
	"maps"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/supervisor"
)

func TestContainerVariables(t *testing.T) {
	login := map[string]string{"PATH": "/usr/bin", "PYTHONPATH": "/mine", "LANG": "C", "CONDA_PREFIX": "/conda", "XDG_DATA_HOME": "/big"}
	asked := map[string]string{"XDG_DATA_HOME": "/x", "LD_LIBRARY_PATH": "/lib", "CUDA_HOME": "/cuda", "a.b": "c"}
	env := maps.Clone(login)
	maps.Copy(env, asked)
	maps.Copy(env, map[string]string{"PATH": "/tools:/usr/bin", "PYTHONPATH": "/hooks:/mine", "SSH_KEY": "secret"})
	var got container.Plan
	host := splitEnvironment(&got, env, login, asked)
	want := container.Plan{
		Inherit: []string{supervisor.MarkVariable, "LANG", "a.b"}, Override: []string{"CUDA_HOME", "SSH_KEY"},
		Set: map[string]string{"XDG_DATA_HOME": "/x", "LD_LIBRARY_PATH": "/lib"},
		Search: map[string]container.SearchPath{
			"PATH": {Before: []string{"/tools"}}, "PYTHONPATH": {Before: []string{"/hooks"}, After: []string{"/mine"}},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
	if _, has := host["LD_LIBRARY_PATH"]; has || host["XDG_DATA_HOME"] != "/big" || host["SSH_KEY"] != "secret" {
		t.Errorf("the runtime gets %v", host)
	}
}

func TestPortableProgramRuns(t *testing.T) {
	p := &portableProgram{dir: filepath.Join(t.TempDir(), "it's here")}
	plan := container.Plan{Search: map[string]container.SearchPath{}}
	if err := p.provide(&plan); err != nil {
		t.Fatal(err)
	}
	bin := filepath.Join(p.dir, "bin")
	out, err := exec.Command("/bin/sh", filepath.Join(bin, "cvlab"), "-test.list", t.Name()).CombinedOutput()
	if err != nil || !strings.Contains(string(out), t.Name()) || !slices.Contains(plan.Search["PATH"].Before, bin) {
		t.Errorf("%s, %v, %+v", out, err, plan)
	}
}
