package environment

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/envtree"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// listPackages returns the packages of a job's environment snapshots or, without any, of the Python
// that its program is or would find. Each list has a heading that says which it is.
func listPackages(o hook.Request, job executor.Job, program string) string {
	var text strings.Builder
	add := func(rootDir, prefix, heading string) {
		if list := envtree.Packages(rootDir, prefix); len(list) > 0 {
			fmt.Fprintf(&text, "# %q: %s\n%s\n", prefix, heading, strings.Join(list, "\n"))
		}
	}
	for _, in := range o.Spec.Inputs {
		if in.Kind == fsm.TreeEnvironment {
			add(o.Trees[in.Tree].Dir, in.Path, "an environment of the submission")
		}
	}
	if text.Len() > 0 {
		return text.String()
	}
	heading := "the Python that the run started"
	if !strings.HasPrefix(filepath.Base(program), "python") {
		program = "python3"
		heading = runs.PackagesGuessed
	}
	_ = job.Account.Try(func() error { // the list is optional
		if python := hook.FindProgram(program, hook.EnvMap(job.Env)["PATH"], job.Dir); python != "" {
			add("/", filepath.Dir(filepath.Dir(python)), heading)
		}
		return nil
	})
	return text.String()
}
