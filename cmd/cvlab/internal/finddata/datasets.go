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
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/ui/api"
)

// Dataset is a registered dataset with the paths by which programs may know it.
type Dataset struct {
	api.Dataset
	// Dirs are the paths that stand for it on this computer, with and without symlinks.
	Dirs []string
}

// resolveTime limits the wait for the file systems of datasets, most of which a run does not need.
const resolveTime = 500 * time.Millisecond

// Locate returns those of all whose current version a machine holds, the user's own first.
func Locate(all []api.Dataset) []Dataset {
	var usable []Dataset
	boot := proc.BootID()
	for _, d := range all {
		if len(d.Versions) == 0 || !slices.ContainsFunc(d.Versions[0].Holders, func(h api.TreeHolder) bool { return h.State == api.HolderComplete }) {
			continue
		}
		located := Dataset{Dataset: d}
		if d.BootID == boot || d.BootID == "" { // an older cluster does not say
			located.Dirs = []string{d.Path}
		}
		usable = append(usable, located)
	}
	slices.SortStableFunc(usable, func(a, b Dataset) int {
		return cmp.Or(strings.Count(a.Ref, "/")-strings.Count(b.Ref, "/"), len(a.Path)-len(b.Path))
	})
	type resolved struct {
		index int
		dirs  []string
	}
	results := make(chan resolved, len(usable))
	for i, d := range usable {
		go func() { results <- resolved{i, d.localDirs()} }() // abandoned if a file server hangs
	}
	timeout := time.After(resolveTime)
	for range usable {
		select {
		case r := <-results:
			usable[r.index].Dirs = r.dirs
		case <-timeout:
			return usable
		}
	}
	return usable
}

// localDirs returns Dirs. The same path on another machine is no evidence of the same data, so it
// counts only for the same directory, or for the user's own dataset if it hides nothing.
func (d *Dataset) localDirs() []string {
	isSameDirectory := func() bool { return localdata.HasMark(d.Path, d.Mark) || (d.Mark == "" && localdata.Shared(d.Path)) }
	if len(d.Dirs) > 0 || isSameDirectory() || (d.own() && !localdata.Holds(d.Path)) {
		return slices.Compact([]string{d.Path, ship.OnMachines(ship.Resolve(d.Path))})
	}
	return nil
}

func (d *Dataset) own() bool { return d.Ref == d.Name }

// Modified examines at most maxSampled entries, for at most sampleTime.
const (
	maxSampled = 2000
	sampleTime = 5 * time.Second
)

// Modified returns a path in the dataset's directory on this machine that was modified after the
// current version was recorded, or "". It examines only the first entries, breadth first, and gives
// up on a file server that hangs.
func (d *Dataset) Modified() string {
	found := make(chan string, 1)
	go func() { found <- d.firstModified() }()
	select {
	case name := <-found:
		return name
	case <-time.After(sampleTime):
		return ""
	}
}

func (d *Dataset) firstModified() string {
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
				if e.Type() != fs.ModeSymlink && !localdata.IsPlaceholder(e.Name()) && !localdata.IsVolatile(e.Name()) {
					pending = append(pending, filepath.Join(pending[seen], e.Name()))
				}
			}
		}
	}
	return ""
}
