package rundir

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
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
	inputs := rf.inputs.of(d)
	page := &runs.Page{Source: rf.Self, Files: []runs.File{}, Symlinks: map[string]string{}, Modes: map[string]fs.FileMode{}}
	w := Walker{Dir: d, built: rf.environments(d), Batch: max(limit, 256), Looks: maxLooks, Visit: func(name string, info fs.FileInfo, why error) error {
		switch {
		case len(page.Files)+len(page.Links) == limit, len(page.Symlinks) == MaxPage:
			return ErrEnough
		case why != nil:
			if target := d.Readlink(name); target != "" && store.ValidPath(name) {
				page.Symlinks[name] = target
			}
			if link, ok := d.linked(run, name); ok {
				page.Links = append(page.Links, link)
			} else {
				page.Omitted++
			}
		default:
			file := describe(name, StampOf(info))
			file.Input = inputs.Supplied(name, info)
			page.Files = append(page.Files, file)
			page.Modes[name] = info.Mode().Perm()
		}
		return nil
	}}
	var from []string
	if last != "" {
		from = strings.Split(last, "/")
	}
	switch err = w.Walk(ctx, ".", from, MaxDepth); {
	case errors.Is(err, ErrEnough):
		page.Next = EncodeCursor(w.last)
	case err != nil:
		return nil, err
	}
	page.Environments = w.built.roots()
	if out, err := rf.Open(run, runs.Output); after == "" && err == nil {
		page.Files = slices.Insert(page.Files, 0, out.File)
		out.Close()
	}
	return page, nil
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
