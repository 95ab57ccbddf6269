package trees

import (
	"context"

	"golang.org/x/sys/unix"
)

// estimator sizes a source for a progress bar. The scan itself cannot, because its walker stays
// just ahead of the hashing. The estimator keeps no names and skips what it cannot read.
type estimator struct {
	ctx   context.Context
	root  *resolved
	guard guard
	total Progress
}

// add counts a file or directory. It follows at most one link on any path, so it cannot loop.
func (e *estimator) add(dir int, name string, follow bool) error {
	var st unix.Stat_t
	if lstatAt(dir, name, &st) != nil {
		return e.ctx.Err()
	}
	if isLink(&st) && follow {
		to, err := e.guard.resolve(dir, name)
		if err != nil {
			return e.ctx.Err()
		}
		defer closeFD(to.fd)
		if to.refused == "" && !within(to.path, e.root.path) && !within(e.root.path, to.path) {
			dir = to.fd
			name = "."
			st = to.stat
			follow = false
		}
	}
	if isRegular(&st) {
		e.total.TotalFiles++
		e.total.TotalBytes += st.Size
	} else if isDir(&st) && !e.guard.isOwn(&st) {
		_ = eachName(dir, name, func(dir int, name string) error { return e.add(dir, name, follow) })
	}
	return e.ctx.Err()
}
