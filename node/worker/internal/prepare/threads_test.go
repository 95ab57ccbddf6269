//go:build full

package prepare

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestDefaultThreads(t *testing.T) {
	for name, c := range map[string]struct {
		spec     fsm.Spec
		variable string // set to 3 by the user
		cpus     float64
		want     string // OMP, MKL, OpenBLAS and NumExpr
	}{
		"the share":        {cpus: 8.6, want: "8,8,8,8"},
		"less than a core": {cpus: 0.1, want: "1,1,1,1"},
		"many cores":       {cpus: 96, want: "96,96,96,64"},
		"own OpenMP value": {variable: "OMP_NUM_THREADS", cpus: 8, want: "3,,,"},
		"own MKL value":    {variable: "MKL_NUM_THREADS", cpus: 8, want: "8,3,8,8"},
		"in the command":   {spec: fsm.Spec{Shell: "OMP_NUM_THREADS=1 python a.py"}, cpus: 8, want: "8,,,"},
		"launcher":         {spec: fsm.Spec{Launcher: torchrun}, cpus: 8, want: "4,4,4,4"},
		"own torchrun":     {spec: fsm.Spec{Command: []string{"torchrun", "a.py"}}, cpus: 8, want: "4,4,4,4"},
	} {
		env := map[string]string{c.variable: "3"}
		defaultThreads(env, &c.spec, c.cpus, 2)
		got := strings.Join([]string{env["OMP_NUM_THREADS"], env["MKL_NUM_THREADS"], env["OPENBLAS_NUM_THREADS"], env["NUMEXPR_NUM_THREADS"]}, ",")
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
