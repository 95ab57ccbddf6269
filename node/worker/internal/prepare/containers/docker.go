package containers

import (
	"fmt"
	"os"
	"os/exec"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/docker"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// wrapDocker puts the wrapper of package docker before the docker command of a job that has one.
func (h *Hook) wrapDocker(o hook.Request) (res hook.Result, err error) {
	search := hook.EnvMap(o.Job.Env)["PATH"]
	program, _ := os.Executable() // without it, the copy is used
	var hasDocker, mayRun bool
	err = o.Job.Account.Do(func() {
		hasDocker = hook.FindProgram("docker", search, "/") != ""
		_, denied := exec.LookPath(program)
		mayRun = denied == nil
	})
	if err != nil || !hasDocker {
		return res, err
	}
	if !mayRun {
		plan := &container.Plan{Search: map[string]container.SearchPath{}}
		err = h.portable.provide(plan)
		program = plan.Command
	}
	dir := layout.RealPath(o.StateDir)
	script := fmt.Sprintf("#!/bin/sh\nexec %s supervise %s %s \"$@\"\n", cmdline.ShellWord(program), docker.Argument, cmdline.ShellWord(dir))
	if err == nil {
		err = res.AddCommand(o, script, "docker")
	}
	if err != nil {
		return res, fmt.Errorf("write the run's docker command: %w", err)
	}
	res.Set(docker.DirVariable, dir)
	return res, nil
}
