//go:build linux

package places

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// The directory of a layer has a numbered subdirectory for each part, with these entries.
const (
	// Upper holds the job's changes, in the format of overlayfs.
	Upper = "upper"
	// PathFile holds the part's path in the layer.
	PathFile = "path"
	// RelinkedFile, in part 0, lists the links that cvlab has replaced in the layer. It holds the
	// name and the new target of each, both ended by a null byte.
	RelinkedFile = "relinked"
)

// Part is one overlay of a layer. A dataset has more than one if it links to other directories.
type Part struct {
	Upper string // the real path
	Path  string // in the layer

	created  time.Time
	secrets  []string
	relinked func() map[string]string
}

// Parts returns the parts of a layer that still have their changes, the outer ones first.
func (p Place) Parts(state string) (parts []Part) {
	if p.Layer == "" {
		return nil
	}
	layer := filepath.Join(state, p.Layer)
	relinked := sync.OnceValue(func() map[string]string { return readRelinked(layer) })
	entries, _ := os.ReadDir(layer) // the start may have been interrupted
	for _, e := range entries {
		dir := filepath.Join(layer, e.Name())
		part := Part{Upper: filepath.Join(dir, Upper), Path: ".", secrets: p.Secrets, relinked: relinked}
		if info, err := os.Lstat(part.Upper); err != nil || !info.IsDir() {
			continue
		}
		if e.Name() != "0" {
			at, _ := os.ReadFile(filepath.Join(dir, PathFile)) // lost only in a power cut
			part.Path = cmp.Or(string(at), "part-"+e.Name())
		}
		if info, err := os.Stat(filepath.Join(dir, PathFile)); err == nil {
			part.created = info.ModTime()
		}
		parts = append(parts, part)
	}
	slices.SortStableFunc(parts, func(a, b Part) int { return len(a.Path) - len(b.Path) })
	return parts
}

func readRelinked(layer string) map[string]string {
	record, _ := os.ReadFile(filepath.Join(layer, "0", RelinkedFile)) // most layers have none
	links := map[string]string{}
	for fields := strings.Split(string(record), "\x00"); len(fields) > 2; fields = fields[2:] {
		links[fields[0]] = fields[1]
	}
	return links
}

// Change says what an entry of a part stands for.
type Change struct {
	// Written is set for a directory, and for a file or link that has its content there.
	Written bool
	// Old is set if it may equal the original, because it is a link or older than the layer.
	Old bool
	// Opened is set if it came from the dataset, because opening a file for writing copies it.
	// Copied is set if it is also Old.
	Opened, Copied bool
	// Removes is set if the job has deleted what the dataset has at that path.
	Removes bool
	// Renamed is set if its content is at another path of the dataset.
	Renamed bool
}

// Examine describes the entry of a part with a name relative to Upper.
func (p Part) Examine(name string) (c Change) {
	file := filepath.Join(p.Upper, name)
	inLayer := path.Join(p.Path, name)
	info, err := os.Lstat(file)
	if err != nil || slices.Contains(p.secrets, inLayer) {
		return c
	}
	list := make([]byte, 1024)
	n, _ := unix.Llistxattr(file, list) // an entry without attributes is the job's
	has := func(key string) bool { return strings.Contains(string(list[:max(0, n)]), Attribute(key)+"\x00") }
	c.Renamed = has("redirect")
	switch info.Mode().Type() {
	case fs.ModeDir:
		c.Written = true
		c.Removes = has("opaque")
	case fs.ModeDevice | fs.ModeCharDevice:
		c.Removes = true
	case fs.ModeSymlink:
		target, _ := os.Readlink(file)
		c.Written = target != p.relinked()[inLayer]
		c.Old = true
	case 0:
		c.Written = !has("metacopy")
		c.Old = !info.ModTime().After(p.created)
		c.Opened = has("origin")
		c.Copied = c.Old && c.Opened
	}
	return c
}

// Attribute returns the full name of an extended attribute of this process's overlays.
func Attribute(key string) string {
	if os.Geteuid() == 0 {
		return "trusted.overlay." + key
	}
	return "user.overlay." + key
}
