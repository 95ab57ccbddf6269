package runaccess

import (
	"context"
	"errors"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Resolve returns the path that a name leads to through symbolic links inside the run. The reader
// must be allowed to read both names.
func (f Files) Resolve(ctx context.Context, run runs.Ref, name string) (string, error) {
	if err := f.Check(run.Experiment, name); err != nil {
		return "", err
	}
	target, err := f.gate.store.Resolve(ctx, run, name)
	if err != nil {
		return "", err
	}
	return target, f.Check(run.Experiment, target)
}

// openLinked opens a file, or the file that its name links to, and returns the name that it opened.
// Readers of derived data find every file under its own name.
func (f Files) openLinked(ctx context.Context, run runs.Ref, name string) (*runs.Reader, string, error) {
	file, err := f.gate.store.Open(ctx, run, name)
	// Any error may mean a link: if only copies remain, it says that the run's machine is
	// unreachable.
	if err == nil || f.kind == sharedReader || ctx.Err() != nil {
		return file, name, err
	}
	switch target, rerr := f.Resolve(ctx, run, name); {
	case errors.Is(rerr, ErrDenied), errors.Is(rerr, runs.ErrNotRegular):
		return nil, "", rerr
	case rerr == nil && target != name:
		file, err = f.gate.store.Open(ctx, run, target)
		return file, target, err
	}
	return nil, "", err
}
