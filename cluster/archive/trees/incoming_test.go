//go:build full

package trees

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestACopyIsExact(t *testing.T) {
	defer unix.Umask(unix.Umask(0o077))
	dir := files{
		"한글/\u1112\u1161\u11ab": "NFD", "한글/한": "NFC", "new\nline": "n", "\xff\xfe": "bytes", " ": "space",
		strings.Repeat("n", 255): "long", "a/b/empty/": "", "a.txt": "", "a-b": "-> a/b", "a/run": "#!/bin/sh",
		"block": noise(1, PieceSize), "large": "#!" + noise(2, PieceSize),
	}.writeTo(t, images(600).create(t))
	must(t, os.Chmod(dir+"/block", 0o666), os.Chmod(dir+"/a.txt", 0o400), os.Chmod(dir+"/a/b/empty", 0o500))
	modes := map[string]uint32{"a": 0o755, "a/b/empty": 0o555, "a.txt": 0o444, "a/run": 0o755, "block": 0o664, "large": 0o755}
	if !isRoot() { // no other account reads the copy, so it keeps the original's modes
		for name := range modes {
			modes[name] = statOf(t, dir, name).Mode & 0o777
		}
	}
	old := time.Unix(-5, 123456789)
	for name := range modes {
		must(t, os.Chtimes(filepath.Join(dir, name), old, old))
	}
	a, b := openCache(t, Config{}), openCache(t, Config{})
	r := scan(t, a, dir, pets)
	equal(t, "bytes sent", int64(transfer(t, a, b, r.ID)), r.Bytes)
	equal(t, "bytes sent again", transfer(t, a, b, r.ID), 0)
	snapshot(t, a, dir, pets)
	for _, c := range []*Cache{a, openCache(t, b.cfg)} {
		copied := dirOf(t, c, r.ID)
		equal(t, "copy", read(t, copied), read(t, dir))
		for name, mode := range modes {
			st := statOf(t, copied, name)
			equal(t, "mode and time of "+name, [2]int64{int64(st.Mode & 0o7777), st.Mtim.Nano()}, [2]int64{int64(mode), old.UnixNano()})
		}
	}
	equal(t, "links to the original", statOf(t, dir, "large").Nlink, 1)
}

func TestATreeWithoutContent(t *testing.T) {
	a, b := openCache(t, Config{}), openCache(t, Config{})
	for _, content := range []files{{}, {"a/": "", "b": ""}} {
		id := snapshot(t, a, content.create(t), pets).ID
		transfer(t, a, b, id)
		equal(t, "copy", read(t, dirOf(t, b, id)), content)
	}
}

func TestANewVersionSendsOnlyWhatChanged(t *testing.T) {
	needs.Slow(t)
	first, second := noise(1, PieceSize), noise(2, PieceSize)
	dir := files{"same": first + "1", "edited": second + "tail", "m.py": "module", "touched": "text"}.writeTo(t, images(600).create(t))
	a, b := openCache(t, Config{}), openCache(t, Config{})
	old := scan(t, a, dir, pets).ID
	transfer(t, a, b, old)
	before := read(t, dir)
	then := time.Unix(1e9, 0)
	files{"edited": second + "other tail", "class0/3.jpg": "changed", "twin": "image 000007"}.writeTo(t, dir)
	must(t, os.Rename(dir+"/class1", dir+"/moved"), os.Chtimes(dir+"/m.py", then, then), os.Chtimes(dir+"/touched", then, then), os.Chmod(dir+"/class2/2.jpg", 0o755))
	id := scan(t, a, dir, pets).ID
	equal(t, "bytes sent", transfer(t, a, b, id), len("other tail")+len("changed"))
	copied := dirOf(t, b, id)
	equal(t, "new copy", read(t, copied), read(t, dir))
	equal(t, "old copy", read(t, dirOf(t, b, old)), before)
	for name, links := range map[string]int{"same": 2, "moved/1.jpg": 2, "touched": 2, "m.py": 1, "class2/2.jpg": 1, "edited": 1} {
		if name == "touched" && !isRoot() { // only root can show a shared file with another time
			links = 1
		}
		equal(t, "links of "+name, int(statOf(t, copied, name).Nlink), links)
	}
	equal(t, "time of the module", statOf(t, copied, "m.py").Mtim.Sec, 1e9)
	transfer(t, b, openCache(t, Config{}), id)

	usage, err := b.Usage(t.Context())
	must(t, err)
	about := func(what string, got, want int64) {
		t.Helper()
		if got < want || got > want+1<<20 {
			t.Errorf("%s is %d, want about %d", what, got, want)
		}
	}
	small := 600 * statOf(t, copied, "touched").Blocks * 512
	about("the total", usage.Total, 3*PieceSize+small)
	about("the old version's own space", usage.Trees[old].Exclusive, PieceSize)
	must(t, b.Remove(old))
	usage, err = b.Usage(t.Context())
	must(t, err)
	about("the remaining version's own space", usage.Trees[id].Exclusive, 2*PieceSize+small)
}

func TestALocalOriginalIsCopiedButNotLinked(t *testing.T) {
	a := openCache(t, Config{})
	b := openCache(t, Config{})
	local := images(10).create(t)
	scan(t, b, local, pets)
	files{"class0/0.jpg": "changed here"}.writeTo(t, local)
	id := scan(t, a, images(11).create(t), pets).ID
	equal(t, "bytes sent", transfer(t, a, b, id), 2*len("image 000000"))
	equal(t, "copy", read(t, dirOf(t, b, id)), images(11))
	equal(t, "links", statOf(t, local, "class1/1.jpg").Nlink, 1)

	r := scan(t, a, images(11).create(t), Header{Owner: "ben", Kind: Dataset})
	equal(t, "bytes sent for another owner", int64(transfer(t, a, b, r.ID)), r.Bytes)
}

func TestAModifiedCopyIsNeitherServedNorLinked(t *testing.T) {
	c := openCache(t, Config{})
	dir := files{"a": "good"}.create(t)
	settle(t)
	id := snapshot(t, c, dir, venv).ID
	path := dirOf(t, c, id) + "/a"
	must(t, os.Chmod(path, 0o644), os.WriteFile(path, []byte("evil"), 0), os.Chmod(path, 0o444))
	_, err := newReader(t, c, id).ReadPiece(t.Context(), Want{}, nil)
	fails(t, err, ErrDamaged, "/a")
	id = snapshot(t, c, files{"b": "new"}.writeTo(t, dir), venv).ID
	equal(t, "next version", read(t, dirOf(t, c, id)), read(t, dir))
}

func TestPiecesAreVerifiedAndServedAsTheyArrive(t *testing.T) {
	a := openCache(t, Config{})
	b := openCache(t, Config{})
	dir := files{"large": noise(1, PieceSize+9)}.writeTo(t, images(3).create(t))
	id := scan(t, a, dir, pets).ID
	in := receive(t, a, b, id)
	wants := in.Missing()
	partial := newReader(t, b, id)
	good, err := newReader(t, a, id).ReadPiece(t.Context(), wants[0], nil)
	must(t, err)
	fails(t, in.WritePiece(wants[0], good[1:]), ErrInvalid, "")
	fails(t, in.WritePiece(wants[0], []byte(strings.Replace(string(good), "1", "7", 1))), ErrInvalid, "1.jpg")
	fails(t, in.WritePiece(Want{Skip: Bitmap{1}}, good[12:]), ErrInvalid, "")
	fails(t, in.WritePiece(Want{Piece: 3}, nil), ErrInvalid, "")
	_, err = partial.ReadPiece(t.Context(), wants[0], nil)
	fails(t, err, ErrNotFound, "")
	var group errgroup.Group
	for range 4 {
		group.Go(func() error { return in.WritePiece(wants[0], good) })
	}
	must(t, group.Wait())
	send(t, a, in, wants[2:])
	equal(t, "pieces", partial.Have(), Bitmap{0b101})
	equal(t, "progress", in.Progress(), Progress{Files: 4, TotalFiles: 4, Bytes: 45, TotalBytes: PieceSize + 45, Copying: true})
	fails(t, in.Commit(t.Context()), ErrIncomplete, "")
	_, err = b.Use(id)
	fails(t, err, ErrNotFound, "")
	fails(t, b.Remove(id), ErrInUse, "")
	send(t, b, receive(t, b, openCache(t, Config{}), id), []Want{wants[0], wants[2]})

	send(t, a, in, in.Missing())
	must(t, in.Commit(t.Context()), in.Close())
	_, err = partial.ReadPiece(t.Context(), wants[1], nil)
	must(t, err, b.Remove(id))
	_, err = partial.ReadPiece(t.Context(), wants[1], nil)
	fails(t, err, ErrNotFound, "")
}

func TestResume(t *testing.T) {
	needs.Slow(t)
	a := openCache(t, Config{})
	dir := files{"large": noise(1, PieceSize+9), "link": "-> large"}.writeTo(t, images(600).create(t))
	id := scan(t, a, dir, pets).ID
	for _, reboot := range []bool{false, true} {
		b := openCache(t, Config{})
		in := receive(t, a, b, id)
		wants := in.Missing()
		send(t, a, in, []Want{wants[0], wants[2]})
		partial := in.tree.path(partialDir)
		want := []Want{wants[1], wants[3]}
		files{"class2/98.jpg": "half of a piece"}.writeTo(t, partial)
		if reboot {
			t.Setenv(proc.BootIDVariable, "next")
			must(t, os.Chmod(partial+"/class0/0.jpg", 0o644), os.Truncate(partial+"/class0/0.jpg", 0))
			want = append(wants[:1:1], want...)
		}
		// As after a kill, nothing was closed.
		b = openCache(t, b.cfg)
		in = receive(t, a, b, id)
		equal(t, "missing", in.Missing(), want)
		send(t, a, in, want)
		must(t, in.seal(t.Context()))
		b = openCache(t, b.cfg)
		equal(t, "bytes sent after an interrupted Commit", transfer(t, a, b, id), 0)
		equal(t, "copy", read(t, dirOf(t, b, id)), read(t, dir))
	}
}

func TestResumeNeverWritesIntoAnotherCopy(t *testing.T) {
	a := openCache(t, Config{})
	b := openCache(t, Config{})
	dir := files{"large": noise(1, PieceSize+9), "small": "s"}.create(t)
	old := scan(t, a, dir, pets).ID
	transfer(t, a, b, old)
	id := scan(t, a, files{"z": "new"}.writeTo(t, dir), pets).ID
	in := receive(t, a, b, id)
	// The process is killed between linking and recording it, and the old version is no longer
	// known.
	must(t, in.Close(), os.Remove(in.tree.path(progressFile)))
	delete(b.trees, old)
	transfer(t, a, b, id)
	for _, name := range []string{"large", "small"} {
		equal(t, "links of "+name, statOf(t, dirOf(t, b, id), name).Nlink, 1)
	}
}

func TestAFullDisk(t *testing.T) {
	disk := newDir(t)
	needs.Disk(t, disk, "size=6m")
	a, b := openCache(t, Config{}), openCache(t, Config{DataDir: disk})
	first := scan(t, a, files{"x": noise(1, PieceSize)}.create(t), pets).ID
	second := scan(t, a, files{"x": noise(2, PieceSize)}.create(t), pets).ID
	addManifest(t, a, b, second)
	in := receive(t, a, b, first)
	files{"filler": noise(3, 3<<20)}.writeTo(t, disk)
	data, err := newReader(t, a, first).ReadPiece(t.Context(), Want{}, nil)
	must(t, err)
	fails(t, in.WritePiece(Want{}, data), ErrNoSpace, "")
	must(t, in.Close(), os.Remove(disk+"/filler"))
	transfer(t, a, b, first)

	_, err = b.Receive(t.Context(), second)
	var full *Error
	if !errors.As(err, &full) || !errors.Is(err, ErrNoSpace) || full.Need < 2<<20 || full.Need > 3<<20 {
		t.Fatalf("got %v, want a lack of about 2 MiB", err)
	}
	b.cfg.MakeRoom = func(ctx context.Context, tree Summary, need int64) error {
		equal(t, "need", need, tree.Bytes+fileOverhead)
		_, err := b.Usage(ctx)
		return errors.Join(err, b.Remove(first))
	}
	transfer(t, a, b, second)
}

func TestOpenOnAFullDisk(t *testing.T) {
	disk := newDir(t)
	dir := images(1).create(t)
	needs.Disk(t, disk, "nr_inodes=20")
	for i := 0; os.MkdirAll(fmt.Sprint(disk, "/filler/", i), 0o700) == nil; i++ {
	}
	c := openCache(t, Config{DataDir: disk})
	_, err := c.Scan(t.Context(), dir, pets, nil)
	fails(t, err, ErrNoSpace, "")
	_, err = c.Usage(t.Context())
	must(t, err, os.RemoveAll(disk+"/filler"))
	equal(t, "files", scan(t, c, dir, pets).Files, 1)
}

func TestRemove(t *testing.T) {
	content := files{"a/b": "text", "a/link": "-> b"}
	c := openCache(t, Config{})
	dir := content.create(t)
	outside := files{"python": "#!"}.create(t)
	env := snapshot(t, c, files{"bin/python": "-> " + outside}.create(t), venv).ID
	id := snapshot(t, c, dir, pets).ID
	lease, err := c.Use(env)
	must(t, err)
	equal(t, "least recently used", c.List()[0].ID, id)
	fails(t, c.Remove(env), ErrInUse, "")
	lease.Release()
	lease.Release()
	must(t, c.Remove(env), c.Remove(env), c.RemoveCopy(id))
	equal(t, "directory without a copy", dirOf(t, openCache(t, c.cfg), id), dir)
	must(t, c.Remove(id))
	equal(t, "original", read(t, dir), content)
	equal(t, "target of a link", read(t, outside), files{"python": "#!"})
	for name := range read(t, c.dir) {
		if !strings.HasPrefix(name, scansDir) && name != "tmp/" && name != "trash/" {
			t.Errorf("%s is left", name)
		}
	}
}

func TestConcurrentSnapshots(t *testing.T) {
	c := openCache(t, Config{})
	dir := images(50).create(t)
	var group errgroup.Group
	for range 4 {
		group.Go(func() error {
			_, err := c.Snapshot(t.Context(), dir, venv, nil)
			return err
		})
	}
	must(t, group.Wait())
	equal(t, "trees", len(c.List()), 1)
	equal(t, "copy", read(t, dirOf(t, c, c.List()[0].ID)), images(50))
}

func TestOnlyGrantedAccountsReachACopy(t *testing.T) {
	needs.Root(t)
	c := openCache(t, Config{})
	id := snapshot(t, c, files{"d/a": "text"}.create(t), pets).ID
	first, err := c.Use(id)
	must(t, err)
	second, err := c.Use(id)
	must(t, err)
	try := func(uid uint32, flags int) bool {
		return as(&account.Account{UID: uid, GID: 61000}, func() error {
			f, err := os.OpenFile(first.Dir+"/d/a", flags, 0)
			return errors.Join(err, f.Close())
		}) == nil
	}
	access := func() [3]bool {
		return [3]bool{try(61001, os.O_RDONLY), try(61001, os.O_WRONLY), try(61002, os.O_RDONLY)}
	}
	equal(t, "access at first", access(), [3]bool{})
	must(t, first.Grant(61001), second.Grant(61001))
	first.Release()
	openCache(t, c.cfg)
	equal(t, "access with a grant", access(), [3]bool{true})
	second.Release()
	equal(t, "access at last", access(), [3]bool{})
}
