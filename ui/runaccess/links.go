package runaccess

import (
	"context"
	"errors"
	"io/fs"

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
	if f.kind == sharedReader || !errors.Is(err, runs.ErrNotRegular) && !errors.Is(err, fs.ErrNotExist) {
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
