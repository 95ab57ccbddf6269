package datasets

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// The libraries have one cache, and their further downloads should outlast a run. A job therefore
// gets a view, which has the directories of its datasets with links to their files, and links to
// the rest of the account's own cache.

// maxBookkeeping is the maximum size of a file that a view gets a copy of.
const maxBookkeeping = 64 << 10

// cached is an entry of a view of weights: a directory, a link or a small file.
type cached struct {
	name   string
	source string // its path in the dataset
	link   string
	text   []byte // nil unless it is a file
}

// provideWeights points the libraries at views of the datasets that are their caches.
func (v *provision) provideWeights(all []*dataset) error {
	for _, library := range []string{fsm.HubHuggingFace, fsm.HubTorch} {
		caches := slices.DeleteFunc(slices.Clone(all), func(d *dataset) bool { return d.Hub != library || d.Sub != "" })
		if len(caches) == 0 {
			continue
		}
		var key []string
		for _, d := range caches {
			key = append(key, d.Tree, d.anchor)
		}
		view := viewPath(v.h.Node, v.o.Job.Account, library, key)
		env := hook.EnvMap(v.Apply(v.o.Job).Env)
		if err := v.makeView(view, caches); err != nil {
			return err
		}
		own := localdata.CacheOf(library, func(name string) string { return env[name] })
		levels := []string{"."}
		v.Declare(places.Machine, view, own)
		if library == fsm.HubTorch {
			v.Set("TORCH_HOME", view)
			levels = []string{"hub/checkpoints", "hub", "."}
		} else {
			v.Set("HF_HUB_CACHE", view)
			v.Set("HUGGINGFACE_HUB_CACHE", view)
			if env["TRANSFORMERS_CACHE"] != "" { // it takes precedence
				v.Set("TRANSFORMERS_CACHE", view)
			}
		}
		err := v.o.Job.Account.Try(func() error {
			if slices.ContainsFunc(caches, func(d *dataset) bool { return d.layer != nil && subpath.Within(layout.RealPath(own), d.anchor) }) {
				return nil // the job sees the dataset there
			}
			return linkOwnCache(view, own, levels)
		})
		if err != nil {
			return fmt.Errorf("prepare the cache of pretrained weights: %w", err)
		}
	}
	return nil
}

// linkOwnCache adds the account's own downloads to a view.
func linkOwnCache(view, own string, levels []string) error {
	for _, level := range levels {
		at, from := filepath.Join(view, level), filepath.Join(own, level)
		if err := os.MkdirAll(at, 0o755); err != nil {
			return err
		}
		if err := linkEntries(at, from, namesIn(from)); err != nil {
			return err
		}
	}
	return nil
}

// makeView creates a view of weights unless it exists. It appears complete or not at all.
func (v *provision) makeView(view string, caches []*dataset) error {
	if v.o.Job.Account.Try(func() error { _, err := os.Stat(view); return err }) == nil {
		return nil
	}
	var entries []cached
	for _, d := range caches {
		var found []cached
		if err := v.reader(d).Try(func() (err error) { found, err = v.listCached(d); return err }); err != nil {
			return err
		}
		entries = append(entries, slices.DeleteFunc(found, func(c cached) bool { return d.layer.Hides(c.source) })...)
	}
	err := v.o.Job.Account.Try(func() error {
		if err := os.MkdirAll(filepath.Dir(view), 0o755); err != nil {
			return err
		}
		temp, err := os.MkdirTemp(filepath.Dir(view), ".new-")
		if err != nil {
			return err
		}
		if err = writeCached(temp, entries); err == nil {
			err = unlessExists(os.Rename(temp, view)) // another run may have been faster
		}
		return errors.Join(err, os.RemoveAll(temp))
	})
	if err != nil {
		return fmt.Errorf("prepare the cache of pretrained weights: %w", err)
	}
	return nil
}

// listCached returns the entries that a view needs for a dataset.
func (v *provision) listCached(d *dataset) (entries []cached, _ error) {
	hub := localdata.HubOf(d.root, cmp.Or(d.original, d.root))
	if hub.Library != d.Hub {
		return entries, nil // it has no weights any more
	}
	root, err := os.OpenRoot(d.root)
	if err != nil {
		return nil, d.unreadable(d.root)
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), hub.From, func(name string, e fs.DirEntry, err error) error {
		if isScratch(path.Base(name)) || slices.Contains(d.lease.Withheld, name) {
			if e != nil && e.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		if err != nil || (d.layer == nil && !d.reachable && !readableBy(info, v.o.Job.Account)) {
			return d.unreadable(filepath.Join(d.root, name))
		}
		below, _ := filepath.Rel(hub.From, name) // both are relative
		c := cached{name: path.Join(hub.To, below), source: name, link: filepath.Join(d.anchor, name)}
		switch {
		case e.IsDir():
			c.link = ""
		case e.Type() == fs.ModeSymlink:
			if to, err := root.Readlink(name); err == nil && !codepath.LeadsOut(below, to) {
				c.link = to
			}
		case !e.Type().IsRegular():
			return nil
		case isBookkeeping(c.name) && info.Size() <= maxBookkeeping:
			c.link = ""
			c.text, err = root.ReadFile(name)
		case d.reachable:
			err = canOpen(root, name)
		}
		entries = append(entries, c)
		if err != nil {
			return d.unreadable(filepath.Join(d.root, name))
		}
		return nil
	})
	return entries, err
}

// canOpen returns an error if a file cannot be opened.
func canOpen(root *os.Root, name string) error {
	f, err := root.Open(name)
	if err != nil {
		return err
	}
	return f.Close()
}

// isScratch reports whether a name in a cache belongs to a download in progress, or to Python.
func isScratch(name string) bool {
	return localdata.InScratchDir(name) || slices.Contains([]string{".lock", ".incomplete", ".partial"}, path.Ext(name))
}

// isBookkeeping reports whether the libraries rewrite a file of their cache in place.
func isBookkeeping(name string) bool {
	parts := strings.Split(name, "/")
	isHubRecord := len(parts) > 2 && (parts[1] == "refs" || parts[1] == ".no_exist")
	return len(parts) == 1 || name == "hub/trusted_list" || isHubRecord
}

// writeCached creates entries below dir. The first of several with one name wins.
func writeCached(dir string, entries []cached) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, c := range entries {
		if _, err := root.Lstat(c.name); err == nil {
			continue
		}
		switch {
		case c.link != "":
			err = root.Symlink(c.link, c.name)
		case c.text != nil:
			err = writeDurably(root, c)
		default:
			err = root.MkdirAll(c.name, 0o755)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeDurably syncs a file of a view. A view has downloads, so it is not made again after a
// reboot.
func writeDurably(root *os.Root, c cached) error {
	f, err := root.OpenFile(c.name, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(c.text)
	return errors.Join(err, f.Sync(), f.Close())
}
