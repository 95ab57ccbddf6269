//go:build full

package model

import (
	"bytes"
	"cmp"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
)

// A mark identifies a block of content in any file that stores it. Content is random, so it is not
// compressed, and marks have no newline, so no chunk ends inside one.
type mark [16]byte

const (
	markPrefix = "\xf5mark\xfa"
	blockSize  = 8 << 10
	// minMarked is the size below which content may be stored inside a compressed listing.
	minMarked = 1100
)

// content returns new random content.
func (l *lab) content(size int) []byte {
	data := make([]byte, size)
	_, _ = l.noise.Read(data) // never fails
	for block := range slices.Chunk(data, blockSize) {
		if len(block) >= minMarked {
			for i := copy(block, markPrefix); i < len(mark{}); i++ {
				block[i] |= 0x80
			}
		}
	}
	return data
}

func marksIn(data []byte) (marks []mark) {
	for {
		i := bytes.Index(data, []byte(markPrefix))
		if i < 0 || len(data)-i < len(mark{}) {
			return marks
		}
		marks = append(marks, mark(data[i:]))
		data = data[i+len(mark{}):]
	}
}

// disk is the data directory of a machine.
type disk struct {
	dir     string
	scanned map[archive.Stamp][]mark
	// stored has the marks inside the archive at the last scan, and plain those outside it.
	stored, plain markSet
	// corrupted has the marks that were overwritten in a pack.
	corrupted markSet
	// packRemoved is set until the archive has had time to notice.
	packRemoved bool
	// If volume is set, the archive is there and has a budget. crowded means that other files fill
	// it.
	volume  string
	budget  *diskbudget.Budget
	crowded bool
}

type markSet map[mark]bool

func (s markSet) hasAll(f *file) bool {
	return !slices.ContainsFunc(f.marks, func(m mark) bool { return !s[m] })
}

func (s markSet) hasAny(f *file) bool {
	return slices.ContainsFunc(f.marks, func(m mark) bool { return s[m] })
}

func (l *lab) newDisk() *disk {
	dir, err := os.MkdirTemp(l.dir, "disk")
	l.must(err)
	return &disk{dir: dir, scanned: map[archive.Stamp][]mark{}, corrupted: markSet{}}
}

func (d *disk) archiveDir() string          { return filepath.Join(cmp.Or(d.volume, d.dir), "archive") }
func (d *disk) runsDir() string             { return filepath.Join(d.dir, "runs") }
func (d *disk) records(token string) string { return filepath.Join(d.dir, "attempts", token) }

// holds reports whether the disk may have a file's content. It errs only towards true: the content
// may be unreferenced, or too small to have a mark.
func (d *disk) holds(f *file) bool { return d.stored.hasAll(f) || d.plain.hasAll(f) }

// damaged reports whether the disk may have lost a file's content without the archive's knowledge.
func (d *disk) damaged(f *file) bool { return d.packRemoved || d.corrupted.hasAny(f) }

// walk yields everything below a directory.
func (l *lab) walk(dir string) iter.Seq2[string, fs.FileInfo] {
	return func(yield func(string, fs.FileInfo) bool) {
		l.must(filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err == nil && path != dir && !yield(path, info) {
				return filepath.SkipAll
			}
			return err
		}))
	}
}

// scan finds out what the disks hold.
func (l *lab) scan() {
	synctest.Wait()
	for _, m := range l.machines {
		d := m.disk
		d.stored, d.plain = markSet{}, markSet{}
		if m.up() && time.Since(m.started) > noticedAfter {
			d.packRemoved = false
		}
		files := maps.Collect(l.walk(d.dir))
		if d.volume != "" {
			maps.Insert(files, l.walk(d.archiveDir()))
		}
		for path, info := range files {
			if !info.Mode().IsRegular() || info.Size() < minMarked || info.Name() == "index" {
				continue
			}
			stamp := archive.StampOf(info)
			if _, ok := d.scanned[stamp]; !ok {
				d.scanned[stamp] = marksIn(l.readFile(path))
			}
			set := d.plain
			if strings.HasPrefix(path, d.archiveDir()) {
				set = d.stored
			}
			for _, k := range d.scanned[stamp] {
				set[k] = true
			}
		}
	}
}

// holders counts the running machines that hold a file.
func (l *lab) holders(f *file) int {
	return len(filter(l.online(), func(m *machine) bool { return m.disk.holds(f) }))
}

// damaged counts the machines that may wrongly believe that they hold a file.
func (l *lab) damaged(f *file) int {
	return len(filter(l.machines, func(m *machine) bool { return m.disk.damaged(f) }))
}

func (l *lab) packs(d *disk) (paths []string) {
	for path := range l.walk(d.archiveDir()) {
		if filepath.Ext(path) == ".pack" {
			paths = append(paths, path)
		}
	}
	return paths
}

func (l *lab) readFile(path string) []byte {
	data, err := os.ReadFile(path)
	l.must(err)
	return data
}

// readTree reads a restored directory.
func (l *lab) readTree(dir string) tree {
	t := tree{}
	for path, info := range l.walk(dir) {
		f := &file{mode: info.Mode(), modified: info.ModTime()}
		switch {
		case info.IsDir():
			if entries, _ := os.ReadDir(path); len(entries) > 0 {
				continue
			}
		case info.Mode().IsRegular():
			f.data = l.readFile(path)
			f.marks = marksIn(f.data)
		default:
			target, err := os.Readlink(path)
			l.must(err)
			f.data = []byte(target)
		}
		t[strings.TrimPrefix(path, dir+"/")] = f
	}
	return t
}
