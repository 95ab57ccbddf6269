//go:build full

package model

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

const (
	model     = "model.pt"
	optimizer = "optimizer.pt"
	database  = "cache.db"
	zipped    = "last.ckpt"
	published = "checkpoints/latest.pt"
)

// write makes a job change its directory in a random way.
func (l *lab) write(a *attempt) {
	pick(l, l.saveInPlace, l.saveInPlace, l.saveByRename, l.savePair, l.saveDirectory, l.saveZip,
		l.saveSmall, l.deleteFile, l.preserveTime, l.writeLog, l.holdOpen, l.link, l.publish)(a)
}

func (l *lab) weights() *file { return newFile(l.content(largeFile + l.rand.IntN(largeFile/2))) }

func changeTime(path string) int64 {
	var s unix.Stat_t
	_ = unix.Lstat(path, &s) // zero if there is no such file
	return s.Ctim.Nano()
}

// setTime sets a file's modification time. It repeats that until the change time, which comes from
// the kernel's coarse clock, differs from before.
func (l *lab) setTime(path string, modified time.Time, before int64) {
	ts := unix.NsecToTimespec(modified.UnixNano())
	for done := false; !done; done = changeTime(path) != before {
		l.must(unix.UtimesNanoAt(unix.AT_FDCWD, path, []unix.Timespec{ts, ts}, unix.AT_SYMLINK_NOFOLLOW))
	}
}

func (l *lab) writeFile(path string, f *file) {
	before := changeTime(path)
	l.must(os.MkdirAll(filepath.Dir(path), 0o755))
	l.must(os.WriteFile(path, f.data, f.mode))
	l.must(os.Chmod(path, f.mode))
	l.setTime(path, f.modified, before)
}

func (l *lab) put(a *attempt, name string, f *file) {
	l.logf("%v writes %s, %d bytes (state %d)", a, name, len(f.data), len(a.states))
	l.writeFile(a.path(name), f)
	a.record(name, f)
}

// midSave lets a short time pass between two operations of one save.
func (l *lab) midSave(a *attempt) {
	a.last().torn = true
	l.advanceUpTo(400 * time.Millisecond)
}

func (l *lab) openFile(a *attempt, name string) {
	if a.open[name] == nil {
		f, err := os.OpenFile(a.path(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
		l.must(err)
		a.open[name] = f
	}
}

func (l *lab) closeFile(a *attempt, name string) {
	l.must(a.open[name].Close())
	delete(a.open, name)
}

// beginSave writes all but the end of a file, and leaves it open.
func (l *lab) beginSave(a *attempt, name string, data []byte) {
	l.put(a, name, newFile(data[:len(data)-pick(l, 100, len(data)/2)]))
	l.logf("%v has %s open", a, name)
	l.openFile(a, name)
	l.midSave(a)
}

func (l *lab) saveInPlace(a *attempt) {
	name := pick(l, model, "best.pt", "embeddings.dat")
	data := l.weights().data
	if l.oneIn(3) {
		l.beginSave(a, name, data)
		l.advanceUpTo(2 * time.Second)
		defer l.closeFile(a, name)
	}
	l.put(a, name, newFile(data))
}

func (l *lab) replace(a *attempt, name string) {
	f := l.weights()
	temporary := name + ".tmp"
	l.put(a, temporary, f)
	l.midSave(a)
	l.logf("%v renames it to %s (state %d)", a, name, len(a.states))
	l.must(os.Rename(a.path(temporary), a.path(name)))
	a.record(name, f)
	delete(a.last().tree, temporary)
}

func (l *lab) saveByRename(a *attempt) { l.replace(a, pick(l, model, "best.pt", published)) }

func (l *lab) savePair(a *attempt) {
	l.put(a, model, l.weights())
	l.midSave(a)
	l.put(a, optimizer, l.weights())
}

// saveDirectory writes a numbered checkpoint, whose file names may differ from the previous one's.
func (l *lab) saveDirectory(a *attempt) {
	dir := fmt.Sprintf("checkpoint-%d/", 100*a.run.Attempt+len(a.states))
	l.put(a, dir+"weights.bin", l.weights())
	l.midSave(a)
	l.put(a, dir+pick(l, "rng.bin", "scheduler.bin"), newFile(l.content(2000)))
}

func (l *lab) zipContent() []byte {
	var buf bytes.Buffer
	z := zip.NewWriter(&buf)
	w, err := z.CreateHeader(&zip.FileHeader{Name: "weights", Method: zip.Store})
	l.must(err)
	_, err = w.Write(l.weights().data)
	l.must(err)
	l.must(z.Close())
	return buf.Bytes()
}

func (l *lab) saveZip(a *attempt) { l.put(a, zipped, newFile(l.zipContent())) }

func (l *lab) saveSmall(a *attempt) {
	f := newFile(l.content(pick(l, 0, 40, 3000, 3000)))
	f.mode = pick[fs.FileMode](l, 0o644, 0o755)
	l.put(a, pick(l, "notes", "eval/scores"), f)
}

// existing returns one of a job's plain saves, or "".
func (l *lab) existing(a *attempt) string {
	names := []string{model, optimizer, "best.pt", "embeddings.dat", "notes"}
	return pick(l, filter(names, func(name string) bool { return a.last().tree[name] != nil })...)
}

func (l *lab) deleteFile(a *attempt) {
	if name := l.existing(a); name != "" {
		l.logf("%v deletes %s (state %d)", a, name, len(a.states))
		l.must(os.Remove(a.path(name)))
		a.record(name, nil)
	}
}

// preserveTime changes the end of a file, but neither its size nor its modification time.
func (l *lab) preserveTime(a *attempt) {
	if name := l.existing(a); name != "" {
		old := a.last().tree[name]
		same := len(old.data) * 3 / 4 / blockSize * blockSize
		f := newFile(slices.Concat(old.data[:same], l.content(len(old.data)-same)))
		f.modified = old.modified
		l.logf("%v preserves the time of %s", a, name)
		l.put(a, name, f)
	}
}

// appendLine appends to a log, and leaves it open.
func (l *lab) appendLine(a *attempt, name string) {
	line := append(l.content(minMarked), '\n')
	l.openFile(a, name)
	_, err := a.open[name].Write(line)
	l.must(err)
	l.setTime(a.path(name), time.Now(), 0)
	if old := a.last().tree[name]; old != nil {
		line = slices.Concat(old.data, line)
	}
	a.last().tree[name] = newFile(line)
}

func (l *lab) writeLog(a *attempt) {
	name := pick(l, "train.log", "metrics.csv", runs.Output)
	l.logf("%v appends to %s", a, name)
	l.appendLine(a, name)
	if name == "metrics.csv" {
		l.closeFile(a, name)
	}
}

func (l *lab) holdOpen(a *attempt) {
	if a.open[database] == nil {
		l.put(a, database, newFile(l.content(4000)))
		l.logf("%v keeps %s open", a, database)
		l.openFile(a, database)
		l.advance(staysOpenAfter)
	}
}

// link points a symbolic link at a file, or creates an empty directory if there is no file.
func (l *lab) link(a *attempt) {
	target := l.existing(a)
	name := "newest"
	f := &file{mode: fs.ModeSymlink, data: []byte(target)}
	if target == "" {
		name = "samples"
		f.mode = fs.ModeDir
		l.must(os.MkdirAll(a.path(name), 0o755))
	} else {
		l.must(os.RemoveAll(a.path(name)))
		l.must(os.Symlink(target, a.path(name)))
	}
	l.logf("%v creates %s, %v %s (state %d)", a, name, f.mode, target, len(a.states))
	l.setTime(a.path(name), time.Now(), 0)
	a.record(name, f)
}

func (a *attempt) publisher() *archive.Publisher {
	return &archive.Publisher{
		Records: a.disk.records(a.run.Token.String()),
		Turn:    func(context.Context) (func(), error) { return func() {}, nil },
	}
}

func (l *lab) publish(a *attempt) {
	l.replace(a, published)
	l.logf("%v publishes %s", a, published)
	dir, err := archive.OpenRunDir(a.disk.runsDir(), a.run)
	l.must(err)
	defer dir.Close()
	p := a.publisher()
	p.Sum = l.home(a).archive.SumContent
	m := archive.Manifest{Version: 2, Experiment: a.run.Experiment, Attempt: a.run.Attempt, Path: published}
	m.Files, err = p.Read(l.t.Context(), dir, published)
	l.must(err)
	data, digest, err := m.Encode()
	l.must(err)
	seq := a.checkpoint.Seq + 1
	l.must(p.Keep(seq, data))
	l.setTime(filepath.Join(p.Records, filepath.Base(publish.ManifestPath(seq))), time.Now(), 0)
	l.must(p.DropReplaced(seq, m.Size()))
	a.published = a.last().tree[published]
	a.checkpoint = fsm.Checkpoint{
		Experiment: m.Experiment, Attempt: m.Attempt, Token: a.run.Token, Node: a.run.Node,
		Seq: seq, Path: published, Files: len(m.Files), Size: m.Size(), Digest: digest,
	}
	l.recordCheckpoint(a)
}
