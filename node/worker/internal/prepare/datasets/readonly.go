package datasets

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// The functions in this file provide a dataset where the machine cannot mount a layer: read-only if
// it has other mounts, and as it is otherwise.

// withoutLayer prepares a tree that gets no layer for the given reason.
func (v *provision) withoutLayer(ctx context.Context, d *dataset, why error) error {
	if d.lease.Original && !d.reachable && !v.mayRead(d.root) {
		return d.unreadable(d.root)
	}
	if err := v.findCovers(d); err != nil {
		return err
	}
	d.noMount = v.try(ctx, d, d.mounts(d.root, v.privatePath(d)))
	// Links and container runtimes need the path itself.
	if !d.reachable && (d.noMount != nil || v.o.InContainer()) {
		if d.lease.Original {
			return d.unreadable(d.root)
		}
		if err := d.lease.Grant(v.o.Job.Account.UID); err != nil {
			return d.notHere(err)
		}
		d.reachable = true
	}
	if d.noMount != nil && d.lease.Original {
		v.note(message.New("input.unprotected", "dataset", d.Dataset, "path", d.root))
		return nil
	}
	if d.noMount != nil && v.o.Job.Account == nil {
		if err := d.lease.Protect(); err != nil {
			return d.notHere(err)
		}
	}
	remedy := message.New("layer.read_only_dataset", "dataset", d.Dataset, "node", v.h.NodeName, "why", message.Of(why), "path", cmdline.ShellWord(d.original))
	if d.lease.Original { // the job may also see additions, so it is told in any case
		v.note(remedy)
	}
	return v.h.Remark(&v.o.Attempt, func(r *outcome.Remarks) { r.ReadOnly = append(r.ReadOnly, remedy) })
}

// mayRead reports whether the mode of a file lets the job's account read it, whatever its parents
// allow.
func (v *provision) mayRead(name string) bool {
	info, err := os.Stat(name)
	return err == nil && readableBy(info, v.o.Job.Account)
}

// readableBy reports whether a file's mode lets an account read it. A nil account is the node's.
func readableBy(info fs.FileInfo, a *account.Account) bool {
	s := info.Sys().(*syscall.Stat_t)
	want := fs.FileMode(0o4)
	if info.IsDir() {
		want |= 0o1
	}
	switch {
	case a == nil:
		return true
	case s.Uid == a.UID:
		want <<= 6
	case s.Gid == a.GID || slices.Contains(a.Groups, s.Gid):
		want <<= 3
	}
	return info.Mode()&want == want
}

// findCovers sets the covers of another user's original, whose copies lack the credential files. It
// must run as the node, because a mount takes the job past directories that its account cannot
// enter.
func (v *provision) findCovers(d *dataset) error {
	if !d.lease.Original || d.own {
		return nil
	}
	for _, name := range d.lease.Withheld {
		file := filepath.Join(d.root, name)
		info, err := os.Lstat(file)
		if d.reachable && errors.Is(err, fs.ErrPermission) { // a file server may deny root
			err = v.o.Job.Account.Try(func() (err error) { info, err = os.Lstat(file); return err })
		}
		switch {
		case errors.Is(err, fs.ErrNotExist), d.reachable && errors.Is(err, fs.ErrPermission):
			// The job cannot open it either.
		case err != nil:
			return hook.NotHere(message.Err("input.cannot_hide", "dataset", d.Dataset, "error", err))
		case info.IsDir():
			d.covers = append(d.covers, executor.Mount{Source: v.h.Dirs.EmptyDir(), Target: file, ReadOnly: true})
		case info.Mode()&fs.ModeSymlink == 0:
			d.covers = append(d.covers, executor.Mount{Source: os.DevNull, Target: file})
		}
	}
	return nil
}
