//go:build full

package model

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/runs"
)

// check compares the cluster with the reference.
func (l *lab) check() {
	l.drain()
	retained := filter(l.attempts, (*attempt).retained)
	l.checkCopies(retained)
	for _, a := range retained {
		l.checkFiles(a)
	}
	if a := pick(l, filter(retained, func(a *attempt) bool { return !a.retired() })...); a != nil {
		l.restore(l.reader(), a, l.scratch())
	}
	for _, a := range l.attempts {
		if a.published != nil && a.resumable() {
			l.checkPublished(a)
		}
	}
}

// scratch returns a path at which nothing exists.
func (l *lab) scratch() string {
	dir := filepath.Join(l.dir, "scratch")
	l.must(os.RemoveAll(dir))
	return dir
}

// awaitRedial waits if an archive may still regard a running machine as unreachable, and reports
// whether it did.
func (l *lab) awaitRedial() bool {
	left := redialAfter - time.Since(l.lastStart)
	if left > 0 {
		l.advance(left)
	}
	return left > 0
}

func (l *lab) read(from *machine, a *attempt, name string) ([]byte, error) {
	r, err := from.archive.Open(l.t.Context(), a.run, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	data := make([]byte, r.Size)
	_, err = io.ReadFull(r, data)
	return data, err
}

// list joins all pages of a run's listing.
func (l *lab) list(from *machine, a *attempt) (all runs.Page, err error) {
	for {
		page, err := from.archive.List(l.t.Context(), a.run, all.Next, 8)
		all.Files, all.Missing = append(all.Files, page.Files...), append(all.Missing, page.Missing...)
		all.Lost = all.Lost || page.Lost
		all.Next = page.Next
		if err != nil || page.Next == "" {
			return all, err
		}
	}
}

func listed(files []runs.File, name string, f *file) bool {
	return slices.ContainsFunc(files, func(e runs.File) bool {
		return e.Path == name && e.Size == int64(len(f.data))
	})
}

// finalKnown reports whether a reachable machine knows the final directory. Otherwise an earlier
// state is the best that the cluster can offer.
func (l *lab) finalKnown(a *attempt) bool {
	if l.home(a) != nil || (l.allUp() && len(a.excused) == 0) {
		return true
	}
	page, _ := l.list(l.reader(), a)
	return a.replicated && listed(slices.Concat(page.Files, page.Missing), runs.Output, a.last().tree[runs.Output])
}

// due reports whether the final version of a file must be readable now.
func (l *lab) due(a *attempt, name string) bool {
	return (l.allUp() && !a.excused[name]) || (l.home(a) != nil && a.hasOriginal(name))
}

// checkFiles checks that each file of an ended run is readable, or else is reported as missing.
func (l *lab) checkFiles(a *attempt) {
	from := l.reader()
	known := l.finalKnown(a)
	results := a.results()
	errs := map[string]error{}
	for name, f := range results.regular() {
		data, err := l.read(from, a, name)
		failed := err != nil || !bytes.Equal(data, f.data)
		isExpected := func() bool { return l.due(a, name) || (l.allUp() && errors.Is(err, peer.ErrAbsent)) }
		if failed && isExpected() && l.awaitRedial() {
			data, err = l.read(from, a, name)
		}
		if err == nil && isLog(name) && !l.due(a, name) && a.wrote(name, data) {
			if page, _ := l.list(from, a); listed(page.Missing, name, f) {
				continue // its tail has survived, and its end is reported as missing
			}
		}
		errs[name] = err
		switch {
		case err == nil && bytes.Equal(data, f.data):
			if known {
				delete(a.excused, name)
			}
		case err == nil && (known || !a.wrote(name, data)):
			l.violate("1: a file has the wrong content", "%v %s on %s: %d bytes, want %d", a, name, from.id, len(data), len(f.data))
		case l.due(a, name):
			class := "1: a file is on a disk but unreadable"
			if l.scan(); l.holders(f) == 0 {
				class = "1: a file is lost"
			}
			l.violate(class, "%v %s on %s: %v", a, name, from.id, err)
			a.excused[name] = true
		case errors.Is(err, runs.ErrLost) && !l.allUp():
			l.violate("5: a loss is reported during an outage", "%v %s", a, name)
		}
	}
	page, err := l.list(from, a)
	isMember := slices.ContainsFunc(l.machines, func(m *machine) bool { return m.id == a.run.Node })
	switch {
	case !l.allUp() && (errors.Is(err, runs.ErrLost) || (page.Lost && len(page.Missing) > 0)):
		l.violate("5: a loss is reported during an outage", "%v", a)
	case err != nil && known:
		l.violate("1: a run cannot be listed", "%v on %s: %v", a, from.id, err)
	case err != nil && l.allUp() && !isMember && !errors.Is(err, runs.ErrLost):
		l.violate("5: a lost run is not reported as lost", "%v on %s: %v", a, from.id, err)
	case known:
		l.checkListing(a, page, errs)
	}
}

// checkListing compares a listing with the errors from reading each file.
func (l *lab) checkListing(a *attempt, page runs.Page, errs map[string]error) {
	for name, err := range errs {
		f := a.last().tree[name]
		present, missing := listed(page.Files, name, f), listed(page.Missing, name, f)
		switch {
		case l.damaged(f) > 0 && (present || missing): // the archive may not know yet
		case err == nil && (!present || missing):
			l.violate("1: a readable file is not listed", "%v %s: %+v", a, name, page)
		case err == nil:
		case !missing || errors.Is(err, fs.ErrNotExist):
			l.violate("5: a missing file is not named", "%v %s: %v", a, name, err)
		case l.allUp() && (!page.Lost || !errors.Is(err, runs.ErrLost)):
			l.violate("5: a lost file is not reported as lost", "%v %s: %v", a, name, err)
		}
	}
	for _, f := range slices.Concat(page.Files, page.Missing) {
		if !isBookkeeping(f.Path) && a.last().tree[f.Path] == nil {
			l.violate("1: a deleted file is listed", "%v %s", a, f.Path)
		}
	}
}

// checkCopies checks that no more copies are counted than the disks hold.
func (l *lab) checkCopies(list []*attempt) {
	counted := map[*attempt]int{}
	for _, a := range filter(list, l.finalKnown) {
		counted[a] = l.copies(l.reader(), a)
	}
	scan := sync.OnceFunc(l.scan)
	for _, a := range list {
		copies := counted[a]
		a.replicated = a.replicated || copies >= 2
		for name, f := range a.results().regular() {
			if copies == 0 || (copies == 1 && l.home(a) != nil && a.hasOriginal(name)) {
				continue
			}
			scan()
			if copies > l.holders(f)+l.damaged(f) {
				l.violate("2: Copies overstates", "%v: %d, but %d have %s", a, copies, l.holders(f), name)
				break
			}
		}
	}
}

// checkEvictionOrder checks that m has not given up the second copy of a small or important file
// while it keeps a redundant copy of an ordinary large one.
func (l *lab) checkEvictionOrder(m *machine, before markSet) {
	if len(l.machines) > 2 && len(filter(l.machines, (*machine).roomy)) < len(l.machines)-1 {
		return // m may have dropped a surplus copy before another machine evicted its own
	}
	var dropped, kept []string
	for _, a := range filter(l.attempts, (*attempt).retained) {
		if !l.allUp() || len(a.excused) > 0 || !a.replicated {
			continue
		}
		for name, f := range a.results().regular() {
			switch {
			case !before.hasAll(f) || m.disk.plain.hasAny(f) || l.damaged(f) > 0:
			case a.experiment.important || !isLarge(name, f):
				if !m.disk.holds(f) && l.holders(f) < 2 {
					dropped = append(dropped, a.String()+"/"+name)
				}
			case a.experiment.finished && m.disk.holds(f):
				if m.disk.retains(a, name) && l.home(a) != nil && a.hasOriginal(name) {
					kept = append(kept, a.String()+"/"+name)
				}
			}
		}
	}
	if len(dropped) > 0 && len(kept) > 0 {
		l.violate("2: eviction is in the wrong order", "%s dropped %v and kept %v", m.id, dropped, kept)
	}
}

// checkPublished fetches the last checkpoint that an attempt has published.
func (l *lab) checkPublished(a *attempt) {
	isFinal := !a.active() && a.published == a.last().tree[published]
	_, damaged := a.rotten[published]
	isIntact := len(a.excused) == 0 && !a.manifestExcused
	isAtHome := l.home(a) != nil && !damaged
	due := isAtHome || (isFinal && l.allUp() && isIntact)
	into := l.scratch()
	err := l.reader().archive.Fetch(l.t.Context(), a.checkpoint, into)
	switch {
	case err == nil:
		if !bytes.Equal(l.readFile(filepath.Join(into, filepath.Base(published))), a.published.data) {
			l.violate("1: a published checkpoint has the wrong content", "%v", a)
		}
	case due && l.awaitRedial():
		l.checkPublished(a)
	case due:
		l.violate("1: a published checkpoint cannot be fetched", "%v on %s: %v", a, l.reader().id, err)
	}
}
