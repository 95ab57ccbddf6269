package executor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// oncePrefix starts the names of the temporary directories of RunOnce.
const oncePrefix = ".once-"

// killWait is how long RunOnce waits for a job that it has killed.
const killWait = 5 * time.Second

// RunOnce runs a short job that is not an attempt, under a supervisor and with the limits of an
// attempt, and returns its exit and its output. The job does not appear in Running and leaves no
// record. It is killed when ctx is done.
func (r *Runner) RunOnce(ctx context.Context, job Job) (_ Exit, output []byte, err error) {
	o := r.opts
	if o.AttemptsDir, err = os.MkdirTemp(o.AttemptsDir, oncePrefix); err != nil {
		return Exit{}, nil, fmt.Errorf("create the job's record: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.AttemptsDir)) }()
	once, err := Open(o) // without Recover, which would prune the cgroups of r
	if err != nil {
		return Exit{}, nil, err
	}
	watch, stop := context.WithCancel(context.WithoutCancel(ctx))
	var watching sync.WaitGroup
	watching.Go(func() { _ = once.Run(watch) }) // it only ever returns nil
	defer watching.Wait()
	defer stop()

	var exit Exit
	if err = once.Prepare(ctx, job); err == nil {
		err = once.Launch(ctx, job.Token)
	}
	if err == nil {
		exit, err = once.Wait(ctx, job.Token)
	}
	if err == nil {
		output, _ = os.ReadFile(once.LogPath(job.Token)) // missing if the job could not start
		return exit, output, nil
	}
	ctx, cancel := context.WithTimeout(watch, killWait)
	defer cancel()
	if once.StopWithin(ctx, job.Token, "cancelled", 0) == nil {
		_, _ = once.Wait(ctx, job.Token) // the first error is the cause
	}
	return Exit{}, nil, err
}
