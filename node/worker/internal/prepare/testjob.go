package prepare

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// testScript does what nearly every run does: it writes a checkpoint by its absolute path, and
// executes a file of its own, which fails on a file system that is mounted noexec.
const testScript = `set -e
cd "$CVLAB_RUN_DIR"
echo saved >"$CVLAB_CKPT_DIR/test"
printf '#!/bin/sh\n' >test-program
chmod u+x test-program
./test-program`

// testLimit is the time limit of the test job.
const testLimit = 30 * time.Second

// RunFunc runs a job to its end, as executor.Runner.RunOnce does.
type RunFunc func(context.Context, executor.Job) (executor.Exit, []byte, error)

// TestJob prepares a small job in the same way as an attempt, runs it, and removes its files. Where
// experiments run under their users' accounts, it runs as nobody, like a user without an account.
// It returns the name of the job's account. The job has experiment number 0, which the state never
// assigns.
func (p *Preparer) TestJob(ctx context.Context, run RunFunc) (user string, err error) {
	user, _, err = p.test(ctx, run, p.Replica.View().Accounts().Rule == fsm.AccountOfPerson, nil, nil)
	return user, err
}

// TestGPU is like TestJob, but runs argv with the variables of an attempt that is assigned the GPU,
// and returns its output. It never runs as root, whom device permissions do not restrict.
func (p *Preparer) TestGPU(ctx context.Context, run RunFunc, uuid string, argv []string) (user string, output []byte, err error) {
	return p.test(ctx, run, true, []string{uuid}, argv)
}

// test runs the test script, or argv if it is not nil.
func (p *Preparer) test(ctx context.Context, run RunFunc, asNobody bool, gpus, argv []string) (user string, output []byte, err error) {
	p.testing.Lock()
	defer p.testing.Unlock()
	o := Request{
		Attempt:   fsm.Attempt{Number: 1, GPUs: gpus},
		Spec:      fsm.Spec{Command: []string{"sh", "-c", testScript}},
		Meet:      func(context.Context) (*hook.Rendezvous, error) { return nil, nil },
		HoldLease: func() {},
	}
	var person *account.Person
	user = p.cfg.NodeUser
	if os.Geteuid() == 0 && asNobody {
		person = p.accounts.Generated("nobody", account.Nobody)
		user = person.Name
	}
	if err := p.removeTestJob(); err != nil { // the node may have been killed during a test
		return user, nil, err
	}
	defer func() {
		removeErr := p.removeTestJob()
		err = cmp.Or(err, removeErr)
	}()
	defer p.Cleanup(ctx, o.Attempt.Token, o.Attempt.Experiment, o.Attempt.Number)
	res, err := p.prepare(ctx, o, person)
	if err == nil {
		err = p.Occupy(o.Attempt.Experiment, o.Attempt.Number)
	}
	if err != nil {
		return user, nil, err
	}
	if argv != nil { // without the wrappers of hooks, in which /proc/self/exe would be a shell
		res.Job.Argv = argv
	}
	res.Job.TimeLimit = testLimit
	res.Job.Grace = time.Second
	exit, output, err := run(ctx, res.Job)
	switch {
	case err != nil:
		return user, nil, err
	case exit.Reason != supervisor.ReasonExited:
		return user, nil, &message.Error{Message: outcome.Classify(exit, output, false).Message}
	case exit.Code != 0:
		return user, nil, message.Err("doctor.job_exit", "code", exit.Code, "output", outcome.LastLine(output))
	}
	return user, output, nil
}

// removeTestJob removes the directories of the test job and of its account.
func (p *Preparer) removeTestJob() error {
	return errors.Join(os.RemoveAll(filepath.Dir(p.Dirs.RunDir(0, 1))), p.accounts.Remove(account.Nobody))
}
