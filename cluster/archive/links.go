package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// maxLinks is how many symbolic links one path may lead through.
const maxLinks = 16

// readlink returns the target of a symbolic link, or "" for anything else. It never follows a link.
func (d *RunDir) readlink(name string) (target string) {
	_ = d.inParent(name, func(dir int, base string) error { // an error means that it is no link
		buf := make([]byte, store.MaxPath)
		n, err := unix.Readlinkat(dir, base, buf)
		if err == nil && n < len(buf) && utf8.Valid(buf[:n]) {
			target = string(buf[:n])
		}
		return err
	})
	return target
}

// linkTarget returns the path in a run that a link points to. An absolute target counts if it leads
// through the run's directory, wherever the job saw that directory.
func linkTarget(run runs.Ref, name, target string) (to string, inside bool) {
	if !path.IsAbs(target) {
		to = path.Join(path.Dir(name), target)
		return to, store.ValidPath(to)
	}
	for _, dir := range []string{"work", strconv.Itoa(run.Attempt)} {
		if _, to, found := strings.Cut(path.Clean(target), fmt.Sprintf("/runs/%d/%s/", run.Experiment, dir)); found {
			return to, store.ValidPath(to)
		}
	}
	return "", false
}

// resolve replaces the links in a path by their targets. It works on names only, and the result is
// opened like any other path, so the kernel never follows a link of the job. A link that leaves the
// run returns runs.ErrNotRegular.
func resolve(run runs.Ref, name string, readlink func(string) string) (string, error) {
	for range maxLinks {
		link, target := name, readlink(name)
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) { // the outermost link comes first
			if t := readlink(dir); t != "" {
				link, target = dir, t
			}
		}
		if target == "" {
			return name, nil
		}
		to, inside := linkTarget(run, link, target)
		if !inside || strings.HasPrefix(to+"/", runs.Records+"/") {
			break
		}
		name = to + name[len(link):]
	}
	return "", runs.ErrNotRegular
}

// Resolve returns the path that a name leads to through symbolic links inside a run. The error wraps
// runs.ErrNotRegular if a link leaves the run. The path need not exist.
func (a *Archive) Resolve(ctx context.Context, run runs.Ref, name string) (string, error) {
	if !store.ValidPath(name) {
		return "", fmt.Errorf("resolve %.200q: %w", name, fs.ErrInvalid)
	}
	resolved, refused := name, error(nil)
	err := a.topo.ask(ctx, run, func(node string) (enough bool, err error) {
		var reply answer
		if node == a.topo.self {
			reply.Path, err = a.reader.local.resolveHere(run, name)
		} else {
			reply, err = a.topo.peers.ask(ctx, node, question{Ask: askResolve, Run: run, Path: name})
		}
		switch {
		case errors.Is(err, runs.ErrNotRegular):
			refused = err
		case err != nil || !store.ValidPath(reply.Path):
			return false, err
		default:
			resolved = reply.Path
		}
		return true, nil
	})
	if err = errors.Join(err, refused); err != nil {
		return "", fmt.Errorf("resolve %s: %w", name, err)
	}
	return resolved, nil
}

func (lr *localReader) resolveHere(run runs.Ref, name string) (string, error) {
	if !store.ValidPath(name) {
		return "", fs.ErrInvalid
	}
	if run.Node != lr.topo.self {
		r, err := lr.catalog.readRecord(run)
		if err != nil {
			return "", err
		}
		return resolve(run, name, r.Shape.readlink)
	}
	d, err := OpenRunDir(lr.files.runsDir, run)
	if err != nil {
		return "", err
	}
	defer d.Close()
	return resolve(run, name, d.readlink)
}

func (s shape) readlink(name string) string { return s.Links[name] }

// linked describes a link to a file or directory of the same run.
func (d *RunDir) linked(run runs.Ref, name string) (runs.Link, bool) {
	to, err := resolve(run, name, d.readlink)
	if err != nil || to == name || !store.ValidPath(name) {
		return runs.Link{}, false
	}
	info, err := d.Stat(to)
	if err != nil {
		return runs.Link{}, false
	}
	return runs.Link{File: fileOf(name, StampOf(info)), Target: to, Dir: info.IsDir()}, true
}

// linksOf describes the links of a copy whose targets are in it.
func (r *record) linksOf(files map[string]runs.File) (links []runs.Link) {
	for name := range r.Shape.Links {
		to, err := resolve(r.Run, name, r.Shape.readlink)
		f, isFile := files[to]
		if _, isDir := r.Shape.Dirs[to]; err == nil && (isFile || isDir) {
			f.Path = name
			links = append(links, runs.Link{File: f, Target: to, Dir: !isFile})
		}
	}
	return links
}
