package runaccess

import (
	"context"
	"errors"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Remains returns the size of the files that are left of a run, and the number of lost ones. The
// error wraps runs.ErrLost if not even their names are left.
func Remains(ctx context.Context, files Source, run runs.Ref) (bytes uint64, lost int, err error) {
	for page, more := (runs.Page{}), true; more; more = page.Next != "" {
		if page, err = files.List(ctx, run, page.Next, 10_000); err != nil {
			return 0, 0, err
		}
		if len(page.Missing) > 0 && !page.Lost {
			return 0, 0, errors.New("some files may be on a machine that is offline")
		}
		for _, f := range page.Files {
			bytes += uint64(f.Size)
		}
		lost += len(page.Missing)
	}
	return bytes, lost, nil
}
