package archive

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Page limits.
const (
	maxPage  = 10_000
	maxLooks = 50_000 // entries examined
)

// List implements Archive.List.
func (rd *reader) List(ctx context.Context, run runs.Ref, after string, limit int) (runs.Page, error) {
	if rd.topo.deleted(run) {
		return runs.Page{}, fmt.Errorf("list the files of experiment %d: %w", run.Experiment, errDeleted)
	}
	limit = min(max(limit, 1), maxPage)
	reply, err := answer{}, errAway
	if rd.topo.asked(run) {
		reply, err = rd.listAt(ctx, run.Node, question{Ask: askList, Run: run, After: after, Limit: limit})
	}
	switch {
	case ctx.Err() != nil:
		return runs.Page{}, context.Cause(ctx)
	case err == nil && reply.Page != nil:
		return *reply.Page, nil
	}
	if best, berr := rd.best(ctx, run); berr == nil { // a copy, or an older version's full listing
		return pageOf(best.Listing, after, limit)
	}
	return runs.Page{}, fmt.Errorf("list the files of experiment %d: %w", run.Experiment, err)
}

// pageHere lists files of a run of this machine. It examines at most maxLooks entries per page, so
// a page may be short or even empty.
func (rf *runFiles) pageHere(ctx context.Context, run runs.Ref, after string, limit int) (*runs.Page, error) {
	last, err := decodeCursor(after)
	if err != nil {
		return nil, err
	}
	d, err := openDir(rf.runsDir, dirOf(run))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	page := &runs.Page{Source: rf.self, Files: []runs.File{}}
	w := walker{dir: d, batch: max(limit, 256), looks: maxLooks, visit: func(name string, info fs.FileInfo, why error) error {
		switch {
		case len(page.Files)+len(page.Links) == limit:
			return errEnough
		case why != nil:
			if link, ok := d.linked(run, name); ok {
				page.Links = append(page.Links, link)
			} else {
				page.Omitted++
			}
		default:
			page.Files = append(page.Files, fileOf(name, StampOf(info)))
		}
		return nil
	}}
	var from []string
	if last != "" {
		from = strings.Split(last, "/")
	}
	switch err = w.walk(ctx, ".", from, maxDepth); {
	case errors.Is(err, errEnough):
		page.Next = encodeCursor(w.last)
	case err != nil:
		return nil, err
	}
	if out, err := rf.openOwn(run, runs.Output); after == "" && err == nil {
		page.Files = slices.Insert(page.Files, 0, out.File)
		out.Close()
	}
	return page, nil
}

// pageOf extracts a page from the full listing of a run's files, in the same order as pageHere.
func pageOf(l *Listing, after string, limit int) (runs.Page, error) {
	last, err := decodeCursor(after)
	if err != nil {
		return runs.Page{}, err
	}
	for _, link := range l.Links {
		l.Files = append(l.Files, link.File)
	}
	slices.SortFunc(l.Files, func(a, b runs.File) int { return inPageOrder(a.Path, b.Path) })
	page := runs.Page{Source: l.Source, Omitted: max(0, len(l.Omitted)-len(l.Links))}
	links := map[string]runs.Link{}
	for _, link := range l.Links {
		links[link.Path] = link
	}
	previous := ""
	for _, f := range l.Files {
		record := strings.HasPrefix(f.Path, runs.Records+"/")
		switch {
		case record && f.Path != runs.Output, last != "" && inPageOrder(f.Path, last) <= 0:
			continue
		case len(page.Files)+len(page.Links) == limit:
			page.Next = encodeCursor(previous)
			return page, nil
		}
		if link, is := links[f.Path]; is {
			page.Links = append(page.Links, link)
		} else {
			page.Files = append(page.Files, f)
		}
		previous = f.Path
	}
	return page, nil
}

// inPageOrder compares paths by component. The output file sorts first.
func inPageOrder(a, b string) int {
	switch {
	case a == b:
		return 0
	case a == runs.Output:
		return -1
	case b == runs.Output:
		return 1
	}
	return slices.Compare(strings.Split(a, "/"), strings.Split(b, "/"))
}

// A cursor is the last path in base64, because a file name may not be valid UTF-8.
func encodeCursor(last string) string { return base64.RawURLEncoding.EncodeToString([]byte(last)) }

func decodeCursor(after string) (string, error) {
	last, err := base64.RawURLEncoding.DecodeString(after)
	if err != nil {
		return "", fmt.Errorf("list files starting at %.100q: %w: %w", after, fs.ErrInvalid, err)
	}
	return string(last), nil
}

func (c *catalog) listKept(run runs.Ref) (answer, error) {
	l := Listing{Source: c.self}
	r, err := c.readRecord(run)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return answer{}, err
	}
	files := map[string]runs.File{}
	reply := answer{Listing: &l}
	if r != nil {
		reply.Rev, reply.Ended, l.Omitted = r.Rev, r.Ended, r.Omitted
		for _, e := range r.entries {
			if !e.Dropped {
				files[e.Path] = runs.File{Path: e.Path, Size: e.Content.Size, Modified: e.Modified, Final: r.Ended}
			}
		}
	}
	err = c.eachTail(run, func(t *tail) error {
		files[t.path] = runs.File{Path: t.path, Size: t.Size(), Modified: t.modified}
		return nil
	})
	if err != nil {
		return answer{}, err
	}
	if len(files) == 0 && r == nil {
		return answer{}, fmt.Errorf("list the files of attempt %s: %w", run.Token, fs.ErrNotExist)
	}
	if r != nil {
		l.Links = r.linksOf(files)
	}
	for _, f := range files {
		l.Files = append(l.Files, f)
	}
	slices.SortFunc(l.Files, func(a, b runs.File) int { return strings.Compare(a.Path, b.Path) })
	return reply, nil
}

// best returns the newest full listing of a run's files.
func (rd *reader) best(ctx context.Context, run runs.Ref) (answer, error) {
	var best answer
	err := rd.topo.ask(ctx, run, func(node string) (bool, error) {
		reply, err := rd.listAt(ctx, node, question{Ask: askList, Run: run})
		if err != nil || reply.Listing == nil {
			return false, err
		}
		if reply.Listing.Source == run.Node && !reply.Partly {
			best = reply
			return true, nil
		}
		if best.Listing == nil || reply.Rev > best.Rev || reply.Rev == best.Rev && sizeOf(reply.Listing) > sizeOf(best.Listing) {
			best = reply
		}
		return best.Ended, nil
	})
	if ctx.Err() == nil && best.Listing != nil {
		return best, nil
	}
	return answer{}, err
}

func sizeOf(l *Listing) (n int64) {
	for _, f := range l.Files {
		n += f.Size
	}
	return n
}

func (rd *reader) listAt(ctx context.Context, node string, q question) (answer, error) {
	if node == rd.topo.self {
		return rd.local.listHere(ctx, q)
	}
	return rd.topo.peers.ask(ctx, node, q)
}
