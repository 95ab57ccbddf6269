package unlisted

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// This file deals with the downloads that libraries keep under names like "main", whose content depends on
// when a machine has fetched them, and with the settings beside them that change a training.

// download has paths relative to a library's cache.
type download struct {
	// path is compared, and follows is what a run needs if it differs.
	path, follows string
	// incoming is the directory of its partial file, or "" if that is unknown.
	incoming  string
	isSetting bool
}

// hashedName matches the files that torch.hub names after their content.
var hashedName = regexp.MustCompile(`-[0-9a-f]{8,}\.`)

// downloadAt returns the download that a library uses through an access to a path in its cache.
func downloadAt(library, rest string, r places.Access) (_ download, ok bool) {
	names := strings.Split(rest, "/")
	first := func(count int) string { return filepath.Join(names[:min(count, len(names))]...) }
	switch {
	case localdata.IsVolatile(rest):
	case library == fsm.HubTorch:
		// The whole hub follows. A repository that is a mount point could not be reloaded, and would stay
		// behind as an empty directory that passes for the repository.
		name := first(2)
		if name == "hub/checkpoints" {
			name = first(3)
		}
		isEntry := strings.HasPrefix(name, "hub/") && name != "hub/checkpoints" && name != "hub/trusted_list"
		return download{path: name, follows: "hub", incoming: filepath.Dir(name)}, isEntry
	case library == localdata.Datasets:
		// Offline, it takes the newest entry of NAME/CONFIG/VERSION. Otherwise it lists no such directory.
		isUsed := len(names) == 3 && !r.Absent && !r.Read
		isMissed := len(names) < 3 && r.Absent && rest != ""
		return download{path: first(2), follows: first(2)}, (isUsed || isMissed) && names[0] != "downloads"
	case library == localdata.Accelerate: // each import tests for the file, but only a launch lists the directory
		return download{path: "default_config.yaml", isSetting: true}, rest == ""
	case library == localdata.Keras:
		return download{path: rest, isSetting: true}, rest == "keras.json"
	case localdata.RepoID(names[0]) != "":
		// All but the refs are named after a commit or their content.
		part := strings.TrimPrefix(first(2), names[0])
		isMissed := r.Absent && (part == "" || part == "/refs" || part == "/snapshots")
		return download{path: rest, follows: names[0], incoming: names[0] + "/blobs"}, isMissed || (r.Read && part == "/refs")
	}
	return download{}, false
}

// downloadsAt returns the uses that an access amounts to, if it is one to a download. Two libraries may
// share a cache here, but not in the terminal.
func (h history) downloadsAt(r places.Access) (uses []Use, isDownload bool) {
	for _, cache := range h.Downloads {
		rest, isInCache := subpath.Rel(r.Path, cache.Run)
		d, ok := downloadAt(cache.Library, rest, r)
		if !isInCache || !ok {
			continue
		}
		isDownload = true
		u := Use{Path: filepath.Join(cache.Terminal, d.path), Here: filepath.Join(cache.Run, d.path), Age: r.At.Sub(h.Began)}
		u.Follows = filepath.Join(cache.Terminal, d.follows)
		made, _, exists := madeAt(u.Here)
		mayDiffer := false
		switch {
		case h.isCurrent(cache, d):
		case d.isSetting:
			mayDiffer = true
			u.Absent = !exists
			u.Overrides = exists && made.Before(h.Since) && u.Age < earlyTime
		case !exists: // a library that is online gets what the terminal would
			u.Absent = true
			doesWithout := u.Age < earlyTime && d.incoming != "" && !h.isFetching(filepath.Join(cache.Run, d.incoming))
			mayDiffer = h.Failed || doesWithout
		case cache.Library == fsm.HubTorch: // it never asks whether a download is current
			mayDiffer = !hashedName.MatchString(filepath.Base(d.path))
			_, isByRun := h.writer(u.Here, made)
			u.Leftover = isByRun && made.Before(h.Since) && u.Age < earlyTime // it may still be current
		default:
			mayDiffer = !r.Absent && made.Before(h.Since)
		}
		if mayDiffer && !isIn(u.Path, h.Inputs) {
			uses = append(uses, u)
		}
	}
	return uses, isDownload
}

// isCurrent reports whether a library has compared a download with its server, as it would in the terminal.
func (c Check) isCurrent(cache localdata.Cache, d download) bool {
	entry := d.follows
	if cache.Library == fsm.HubTorch {
		entry = d.path
	}
	return slices.ContainsFunc(c.Reads, func(r places.Access) bool {
		return r.Source == places.Current && subpath.Within(r.Path, filepath.Join(cache.Run, entry))
	})
}

// isFetching reports whether a run has begun to download a file into a directory.
func (c Check) isFetching(dir string) bool {
	return slices.ContainsFunc(localdata.Entries(dir), func(e fs.DirEntry) bool {
		made, _, _ := madeAt(filepath.Join(dir, e.Name()))
		isTemporary := strings.HasPrefix(e.Name(), "tmp") // as in PyTorch 1
		isPartial := slices.Contains([]string{".partial", ".incomplete", ".zip"}, filepath.Ext(e.Name()))
		return (isTemporary || isPartial) && made.After(c.Since)
	})
}

// downloaded returns what torch.hub has fetched for the attempt.
func (c Check) downloaded() (paths []string) {
	for _, cache := range c.Downloads {
		for _, r := range c.Reads {
			rest, isInCache := subpath.Rel(r.Path, cache.Run)
			if !isInCache || !r.Absent || cache.Library != fsm.HubTorch {
				continue
			}
			if d, ok := downloadAt(cache.Library, rest, r); ok && d.path == rest && fsutil.Exists(r.Path) {
				paths = append(paths, r.Path)
			}
		}
	}
	return paths
}

// downloadFor returns what must be compared for the use of a download. Her cache must also hide a setting
// that she lacks, and what an earlier run has fetched, as the terminal would fetch that again.
func (q Question) downloadFor(u Use) []fsm.Directory {
	if !q.mayHide(u.Follows) {
		return nil
	}
	made, _, _ := madeAt(u.Path)
	hadIt := localdata.Holds(u.Path) && made.Before(q.Began.Add(u.Age)) // she may go on working during the run
	mustHide := u.Leftover || u.Overrides
	if hadIt || (mustHide && os.MkdirAll(u.Follows, 0o755) == nil) {
		return []fsm.Directory{{Path: u.Path}}
	}
	return nil
}
