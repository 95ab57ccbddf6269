package rundir

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// linked describes a link to a file or directory of the same run.
func (d *Dir) linked(run runs.Ref, name string) (runs.Link, bool) {
	to, err := snapshot.Resolve(run, name, d.Readlink)
	if err != nil || to == name || !store.ValidPath(name) {
		return runs.Link{}, false
	}
	info, err := d.Stat(to)
	if err != nil {
		return runs.Link{}, false
	}
	return runs.Link{File: describe(name, StampOf(info)), Target: to, Dir: info.IsDir()}, true
}

// Page limits.
const (
	MaxPage  = 10_000
	maxLooks = 50_000 // entries examined
)

// Page lists files of a run of this machine. It examines at most maxLooks entries per page, so
// a page may be short or even empty.
func (rf *Files) Page(ctx context.Context, run runs.Ref, after string, limit int) (*runs.Page, error) {
	last, err := DecodeCursor(after)
	if err != nil {
		return nil, err
	}
	d, err := OpenBelow(rf.RunsDir, dirOf(run))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	p := &pager{dir: d, run: run, limit: limit}
	p.Page = runs.Page{Source: rf.Self, Files: []runs.File{}, Symlinks: map[string]string{}, Modes: map[string]fs.FileMode{}}
	t, err := rf.monitored(ctx, run)
	switch {
	case err != nil:
	case t != nil && t.servesPages():
		err = p.copy(t, last)
	default:
		err = p.walk(ctx, rf, last)
	}
	if errors.Is(err, ErrEnough) {
		p.Next = EncodeCursor(p.last)
		err = nil
	}
	if err != nil {
		return nil, err
	}
	page := &p.Page
	if out, err := rf.Open(run, runs.Output); after == "" && err == nil {
		page.Files = slices.Insert(page.Files, 0, out.File)
		out.Close()
	}
	return page, nil
}

// servesPages reports whether the tree yields the same pages as a walk.
func (t *Tree) servesPages() bool {
	omitsOnlyLinks := len(t.Omitted) == len(t.Shape.Links)
	hasEnvironment := len(t.Shape.Environments) > 0 || t.hasPackages
	return omitsOnlyLinks && !hasEnvironment
}

// pager fills one page.
type pager struct {
	runs.Page
	dir   *Dir
	run   runs.Ref
	limit int
	last  string // the last path that was examined
}

// add adds a file, or else a link or another special file if f is nil.
func (p *pager) add(name string, f *File) error {
	switch {
	case len(p.Files)+len(p.Links) == p.limit, len(p.Symlinks) == MaxPage:
		return ErrEnough
	case f != nil:
		p.Files = append(p.Files, f.describe())
		p.Modes[name] = f.Mode
		return nil
	}
	if target := p.dir.Readlink(name); target != "" && store.ValidPath(name) {
		p.Symlinks[name] = target
	}
	if link, ok := p.dir.linked(p.run, name); ok {
		p.Links = append(p.Links, link)
	} else {
		p.Omitted++
	}
	return nil
}

// walk adds what follows a path on disk.
func (p *pager) walk(ctx context.Context, rf *Files, after string) error {
	inputs := rf.inputs.of(p.dir)
	w := Walker{Dir: p.dir, built: rf.environments(p.dir), Batch: max(p.limit, 256), Looks: maxLooks}
	w.Visit = func(name string, info fs.FileInfo, why error) error {
		if why != nil {
			return p.add(name, nil)
		}
		return p.add(name, &File{Path: name, Mode: info.Mode().Perm(), Stamp: StampOf(info), Input: inputs.Supplied(name, info)})
	}
	var from []string
	if after != "" {
		from = strings.Split(after, "/")
	}
	err := w.Walk(ctx, ".", from, MaxDepth)
	p.last = w.last
	p.Environments = w.built.roots()
	return err
}

// copy adds what follows a path in a listing, in the order of walk.
func (p *pager) copy(t *Tree, after string) error {
	names := slices.Collect(maps.Keys(t.Shape.Links))
	for i := range t.Files {
		names = append(names, t.Files[i].Path)
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return strings.HasPrefix(name, runs.Records+"/") || compareParts(name, after) <= 0
	})
	slices.SortFunc(names, compareParts)
	for _, name := range names {
		var f *File
		if i, found := t.search(name); found {
			f = &t.Files[i]
		}
		if err := p.add(name, f); err != nil {
			return err
		}
		p.last = name
	}
	return nil
}

// compareParts orders paths by their parts, as if a slash were the smallest character.
func compareParts(a, b string) int {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case a[i] == '/' || (b[i] != '/' && a[i] < b[i]):
			return -1
		default:
			return 1
		}
	}
	return len(a) - len(b)
}

// EncodeCursor returns the last path of a page in base64, because a file name may not be valid
// UTF-8.
func EncodeCursor(last string) string { return base64.RawURLEncoding.EncodeToString([]byte(last)) }

// DecodeCursor is the inverse of EncodeCursor.
func DecodeCursor(after string) (string, error) {
	last, err := base64.RawURLEncoding.DecodeString(after)
	if err != nil {
		return "", fmt.Errorf("list files starting at %.100q: %w: %w", after, fs.ErrInvalid, err)
	}
	return string(last), nil
}
