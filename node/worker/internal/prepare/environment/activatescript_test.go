//go:build full

package environment

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestActivationSetsVariables(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"base/conda-meta/history":            "",
		"base/etc/conda/activate.d/a.sh":     `export LOWER=${CONDA_PREFIX##*/} STATE=lower`,
		"it's/etc/conda/env_vars.d/pkg.json": `{"PACKAGE": "$x y", "STATE": "package", "GONE": "1"}`,
		"it's/conda-meta/state":              `{"env_vars": {"STATE": "state", "GONE": "***unset***", "FOLD": "0", "CUDA_VISIBLE_DEVICES": "0"}}`,
		"venv/pyvenv.cfg":                    "",
		"venv/bin/python":                    "#!/bin/sh\n" + `echo "$LOWER,$PACKAGE,$STATE,$GONE,$FOLD,$CUDA_VISIBLE_DEVICES,$ADDED,${VIRTUAL_ENV##*/},$PYTHONPATH,$(ls)"`,
		"venv/bin/activate":                  "export VIRTUAL_ENV=/moved PATH=/moved/bin:$PATH\nset -eu; cd /; export ADDED=$# FOLD=1 PYTHONPATH=/x:$PYTHONPATH",
	} {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	s := fsm.Spec{Command: []string{"x"}, Env: map[string]string{"FOLD": "3", "PYTHONPATH": "/hooks"}, ActiveEnvironments: []string{dir + "/base", dir + "/it's", dir + "/venv"}}
	s.Exported = map[string]string{"STATE": "typed", "LOWER": "/other/environment"}
	const want = "base,$x y,typed,,3,,0,venv,/hooks:/x:/hooks,"
	if got, err := runIn(t, hookIn(t.TempDir()), s, "python"); err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
