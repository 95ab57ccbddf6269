package finddata

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/ui/api"
)

// Dataset is a registered dataset with the paths by which programs may know it.
type Dataset struct {
	api.Dataset
	// Dirs are the paths at which machines have it as a user's own directory, also without the
	// symlinks that they have here.
	Dirs []string
}

// resolveTime limits the wait for the file systems of datasets, most of which a run does not need.
const resolveTime = 500 * time.Millisecond

// Locate returns those of all whose current version a machine holds, the user's own first.
func Locate(all []api.Dataset) []Dataset {
	var usable []Dataset
	for _, d := range all {
		if len(d.Versions) == 0 {
			continue
		}
		dirs, held := []string{d.Path}, false
		for _, h := range d.Versions[0].Holders {
			held = held || h.State == api.HolderComplete
			if h.Original && h.Path != "" && !slices.Contains(dirs, h.Path) {
				dirs = append(dirs, h.Path)
			}
		}
		if held {
			usable = append(usable, Dataset{d, dirs})
		}
	}
	slices.SortStableFunc(usable, func(a, b Dataset) int {
		return cmp.Or(strings.Count(a.Ref, "/")-strings.Count(b.Ref, "/"), len(a.Path)-len(b.Path))
	})
	type resolved struct {
		index int
		dir   string
	}
	results := make(chan resolved, len(usable))
	for i, d := range usable {
		go func() { results <- resolved{i, ship.OnMachines(ship.Resolve(d.Path))} }() // abandoned if a file server hangs
	}
	timeout := time.After(resolveTime)
	for range usable {
		select {
		case r := <-results:
			if d := &usable[r.index]; !slices.Contains(d.Dirs, r.dir) {
				d.Dirs = append(d.Dirs, r.dir)
			}
		case <-timeout:
			return usable
		}
	}
	return usable
}

// maxSampled is how many entries Modified examines.
const maxSampled = 2000

// Modified returns a path in the dataset's directory on this machine that was modified after the
// current version was recorded, or "". It examines only the first entries, breadth first.
func (d *Dataset) Modified() string {
	pending := []string{d.Path}
	for seen := 0; seen < len(pending) && seen < maxSampled; seen++ {
		info, err := os.Stat(pending[seen])
		if err != nil {
			continue
		}
		if info.ModTime().After(d.Versions[0].CreatedAt) && info.ModTime().Before(time.Now()) {
			return pending[seen]
		}
		if info.IsDir() && len(pending) < maxSampled {
			for _, e := range localdata.Entries(pending[seen]) {
				if e.Type() != fs.ModeSymlink && !localdata.IsPlaceholder(e.Name()) {
					pending = append(pending, filepath.Join(pending[seen], e.Name()))
				}
			}
		}
	}
	return ""
}
