//go:build full

package trees

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

var (
	self     = ViewOptions{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())}
	stranger = ViewOptions{UID: 61002, GID: 61002}
)

func view(t testing.TB, c *Cache, id ID, o ViewOptions) (*View, *Lease) {
	t.Helper()
	lease, err := c.Use(id)
	must(t, err)
	t.Cleanup(lease.Release)
	v, err := lease.View(t.Context(), o, nil)
	must(t, err)
	return v, lease
}

func mountPart(p Part, o ViewOptions, scratch, target string) error {
	lower := p.Dir
	if p.Patch != "" {
		lower = p.Patch + ":" + lower
	}
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%[2]s/work", lower, scratch)
	if p.Stubs {
		options += ",metacopy=on"
	}
	upper := scratch + "/upper"
	for _, err := range []error{
		os.MkdirAll(upper, 0o700), os.Mkdir(scratch+"/work", 0o700), os.Chmod(upper, p.Mode),
		os.Chown(upper, int(o.UID), int(o.GID)), os.Chtimes(upper, p.ModTime, p.ModTime),
	} {
		if err != nil {
			return err
		}
	}
	return unix.Mount("overlay", target, "overlay", 0, options)
}

// seen mounts a view in a private namespace, and returns its content and metadata.
func seen(t *testing.T, c *Cache, id ID, o ViewOptions) (content, metadata files) {
	t.Helper()
	v, _ := view(t, c, id, o)
	top, scratch := newDir(t), newDir(t)
	metadata = files{}
	names := map[fileID]string{} // link counts also include other versions
	describe := func(path string, _ fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err == nil {
			err = unix.Lstat(path, &st)
		}
		if err != nil || st.Uid != o.UID {
			return fmt.Errorf("%s belongs to %d: %v", path, st.Uid, err)
		}
		if isDir(&st) {
			metadata[path[len(top):]] = fmt.Sprintf("%o %d", st.Mode&0o7777, st.Mtim.Nano())
		} else if !isLink(&st) {
			names[idOf(&st)] += path[len(top):]
			metadata[path[len(top):]] = fmt.Sprintf("%o %d %s", st.Mode&0o7777, st.Mtim.Nano(), names[idOf(&st)])
		}
		return nil
	}
	must(t, inMountNamespace(func() (err error) {
		for i, p := range v.Parts {
			if err := mountPart(p, o, fmt.Sprint(scratch, "/", i), filepath.Join(top, p.Path)); err != nil {
				return err
			}
		}
		if content, err = list(top); err != nil {
			return err
		}
		return filepath.WalkDir(top, describe)
	}))
	return content, metadata
}

func inMountNamespace(f func() error) error {
	var thread errgroup.Group
	thread.Go(func() error {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() { // the main thread would keep the namespace
			defer runtime.UnlockOSThread()
			return inMountNamespace(f)
		}
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			return err
		}
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
			return err
		}
		return f()
	})
	return thread.Wait()
}

// sameViews checks that two accounts see on both machines what the copy on b has.
func sameViews(t *testing.T, a, b *Cache, id ID) (metadata files) {
	t.Helper()
	for _, o := range []ViewOptions{self, stranger} {
		content, original := seen(t, a, id, o)
		equal(t, "content of the original", content, read(t, dirOf(t, b, id)))
		content, metadata = seen(t, b, id, o)
		equal(t, "content of the copy", content, read(t, dirOf(t, b, id)))
		equal(t, "metadata", original, metadata)
	}
	return metadata
}

func TestAnOriginalAndACopyLookTheSame(t *testing.T) {
	needs.Root(t)
	top := newDir(t)
	set := top + "/set"
	files{"bound dir/": "", "bound file": ""}.writeTo(t, set)
	files{
		"raw/a": "a", "raw/dog/1": "dog", "raw/dog/.env": "A=1", "raw/dog/up": "-> ../a", "raw/dog/cat": "-> ../cat", "raw/cat/1": "cat",
		"raw/large": noise(1, PieceSize+1), "set/large": "-> ../raw/large", "set/large2": "-> ../raw/large", "raw/b": "b", "raw/m/1": "m",
		"set/train/dog": "-> ../../raw/dog", "set/absolute": "-> " + set + "/db", "set/around": "-> ../set/db", "set/loop": "-> ..",
		"set/broken": "-> ../later", "set/.env": "A=1", "set/db/data.mdb": "records", "set/db/lock.mdb": "0", "set/uv.lock": "pins",
		"set/.locks/m/1.lock": "", "set/private/key": "k", "set/open": "o", "set/\xff/run": "#!", "set/one": "linked", "set/empty": "",
	}.writeTo(t, top)
	for from, to := range map[string]string{"/raw/m": "/bound dir", "/raw/b": "/bound file"} {
		must(t, unix.Mount(top+from, set+to, "", unix.MS_BIND, ""))
		t.Cleanup(func() { must(t, unix.Unmount(set+to, unix.MNT_DETACH)) })
	}
	must(t, unix.Mkfifo(set+"/pipe", 0o644), os.Chmod(set+"/private/key", 0o600), os.Chmod(set+"/private", 0o500), os.Chmod(set, 0o750),
		os.Chmod(set+"/open", 0o666), os.Link(set+"/one", set+"/train/two"), os.Chown(set+"/db/data.mdb", 61001, 61001))
	settle(t)
	a, b := openCache(t, Config{}), openCache(t, Config{})
	id := scan(t, a, set, pets).ID
	transfer(t, a, b, id)
	before := sameViews(t, a, b, id)
	for path, mode := range map[string]string{"": "750", "/private": "500", "/private/key": "600", "/open": "666"} {
		equal(t, "mode of "+path, before[path][:3], mode)
	}

	files{"set/new/x": "x", "raw/dog/2": "2", "set/db/lock.mdb": "longer", "set/z.lock": "", "later": "l"}.writeTo(t, top)
	must(t, os.RemoveAll(set+"/.locks"), os.Remove(set+"/uv.lock"), os.Chmod(set+"/open", 0o640), os.Chtimes(set+"/db/data.mdb", time.Time{}, time.Unix(1, 0)))
	equal(t, "metadata after additions", sameViews(t, a, b, id), before)
	v, _ := view(t, a, id, self)
	equal(t, "additions", []any{v.Added, v.AddedCount}, []any{[]string{"new", "train/dog/2"}, 2})

	id = scan(t, a, set, pets).ID
	transfer(t, a, b, id)
	sameViews(t, a, b, id)
}

func TestCommonViewsNeedNoPatchAndNoWalk(t *testing.T) {
	dir := files{"link": "-> class0", "lock.mdb": "0"}.writeTo(t, images(9).create(t))
	must(t, os.Chmod(dir+"/class0/0.jpg", 0o664), os.Chmod(dir+"/class0/3.jpg", 0o444))
	settle(t)
	a, b := openCache(t, Config{}), openCache(t, Config{})
	id := scan(t, a, dir, pets).ID
	transfer(t, a, b, id)
	want := []Part{{Dir: dir, Mode: 0o755, ModTime: time.Unix(0, statOf(t, dir, ".").Mtim.Nano())}}
	for range 2 {
		a = openCache(t, a.cfg)
		survey := statOf(t, a.viewsOf(a.trees[id]), surveyFile).Ino
		v, _ := view(t, a, id, self)
		equal(t, "parts of the original", v.Parts, want)
		equal(t, "survey", statOf(t, a.viewsOf(a.trees[id]), surveyFile).Ino, survey)
		equal(t, "unchanged", unchanged(t, a, id), true)
	}
	v, _ := view(t, b, id, ViewOptions{UID: 61002, Mapped: true})
	want[0].Dir = dirOf(t, b, id)
	equal(t, "parts of the copy", v.Parts, want)

	files{"lock.mdb": "1"}.writeTo(t, dir)
	v, lease := view(t, a, id, self)
	equal(t, "patch", read(t, v.Parts[0].Patch), files{"lock.mdb": "0"})
	must(t, os.Remove(dir+"/class1/1.jpg"))
	_, err := lease.View(t.Context(), self, nil)
	fails(t, err, ErrChanged, "")
}

func TestInodesOfAViewOfAnotherAccountsOriginal(t *testing.T) {
	needs.Root(t)
	const ana, count = 61001, 300
	member := ViewOptions{UID: 61002, GID: 61002, Mapped: true}
	for name, c := range map[string]struct {
		change func(dir string) error
		inodes int // in the patch
		mapped bool
	}{
		"unchanged":           {func(string) error { return nil }, 0, true},
		"an addition":         {func(dir string) error { return os.WriteFile(dir+"/README", nil, 0o600) }, 2, true},
		"root's top":          {func(dir string) error { return os.Chown(dir, 0, 0) }, 0, true},
		"the member's file":   {func(dir string) error { return os.Chown(dir+"/class0/0.jpg", 61002, 0) }, 3, true},
		"a private file":      {func(dir string) error { return os.Chmod(dir+"/class0/0.jpg", 0o640) }, count + 4, false},
		"a private directory": {func(dir string) error { return os.Chmod(dir+"/class1", 0o754) }, count + 4, false},
		"a private top":       {func(dir string) error { return os.Chmod(dir, 0o750) }, count + 4, false},
	} {
		dir := images(count).create(t)
		must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { return os.Chown(path, ana, ana) }))
		settle(t)
		cache := openCache(t, Config{})
		id := scan(t, cache, dir, pets).ID
		must(t, c.change(dir))
		equal(t, name+": unchanged", unchanged(t, cache, id), true)
		v, _ := view(t, cache, id, member)
		inodes := 0
		if patch := v.Parts[0].Patch; patch != "" {
			must(t, filepath.WalkDir(patch, func(_ string, _ fs.DirEntry, err error) error { inodes++; return err }))
		}
		equal(t, name+": inodes", inodes, c.inodes)
		equal(t, name+": mapped", []bool{v.Mapped, v.Owner != nil && *v.Owner == ana}, []bool{c.mapped, c.mapped})
	}
}

func TestBuildingAPatchDelaysNoOtherView(t *testing.T) {
	needs.Root(t)
	c := openCache(t, Config{})
	dir := images(9).create(t)
	settle(t)
	id := scan(t, c, dir, pets).ID
	_, lease := view(t, c, id, self)
	viewed := false
	_, err := lease.View(t.Context(), stranger, func() {
		if building, _ := os.ReadDir(filepath.Join(c.dir, tempDir)); len(building) > 0 && !viewed {
			view(t, c, id, ViewOptions{UID: 61003})
			viewed = true
		}
	})
	must(t, err)
	equal(t, "viewed meanwhile", viewed, true)
}

func TestAViewKnowsThatATreeHasNoLink(t *testing.T) {
	for want, content := range map[bool]files{true: {"d/a": "a"}, false: {"a": "a", "d/up": "-> ../a"}} {
		a, b := openCache(t, Config{}), openCache(t, Config{})
		id := scan(t, a, content.create(t), pets).ID
		transfer(t, a, b, id)
		for _, c := range []*Cache{a, b, openCache(t, b.cfg)} {
			v, _ := view(t, c, id, self)
			equal(t, "linkless", v.Linkless, want)
		}
	}
}

func TestLinksBeyondTheLimits(t *testing.T) {
	needs.Slow(t)
	content := files{"raw/d/file": "text", "raw/d/.env": "A=1", "set/z": "-> ../raw", "empty/": ""}
	for i := range maxParts {
		content[fmt.Sprint("set/", i)] = "-> ../empty"
	}
	top := content.create(t)
	for want, room := range map[string]error{"text": nil, "-> " + top + "/raw/d/file": ErrNoSpace} {
		c := openCache(t, Config{MakeRoom: func(context.Context, Summary, int64) error { return room }})
		v, _ := view(t, c, scan(t, c, top+"/set", pets).ID, self)
		equal(t, "parts", len(v.Parts), maxParts+1)
		equal(t, "last directory", read(t, v.Parts[0].Patch+"/z"), files{"d/file": want})
		equal(t, "linked", v.Linked == 1, room != nil)
	}
}

func TestExternalFilesAreVerifiedAndReadAsTheOwner(t *testing.T) {
	needs.Root(t)
	ana := &account.Account{UID: 61001, GID: 61001}
	c := openCache(t, Config{Account: func(context.Context, string) (*account.Account, error) { return ana, nil }})
	top := files{"file": "good", "set/link": "-> ../file"}.create(t)
	settle(t)
	v, lease := view(t, c, scan(t, c, top+"/set", pets).ID, self)
	equal(t, "reader", v.Reader.UID, ana.UID)
	must(t, os.Chmod(top+"/file", 0o600))
	_, err := lease.View(t.Context(), stranger, nil)
	fails(t, err, ErrUnreadable, "file")
	must(t, os.Chmod(top+"/file", 0o644), os.WriteFile(top+"/file", []byte("evil"), 0))
	_, err = lease.View(t.Context(), stranger, nil)
	fails(t, err, ErrChanged, "file")
}

func TestPatchesAreSharedAndOutliveTheirRuns(t *testing.T) {
	top := files{"file": noise(1, 1<<20), "set/link": "-> ../file", "set/a.lock": "a", "set/b.lock": "b"}.create(t)
	settle(t)
	c := openCache(t, Config{})
	id := scan(t, c, top+"/set", pets).ID
	// used returns the number of patches that remain after an hour.
	used := func() int64 {
		for _, p := range c.trees[id].patches {
			p.lastUsed = p.lastUsed.Add(-time.Hour)
		}
		u, err := c.Usage(t.Context())
		must(t, err)
		return u.Total >> 20
	}
	equal(t, "patches at first", used(), 0)
	first, err := c.Use(id)
	must(t, err)
	var sweep errgroup.Group
	for range 8 {
		sweep.Go(func() error {
			_, err := first.View(t.Context(), self, nil)
			return err
		})
	}
	must(t, sweep.Wait(), os.Remove(top+"/set/a.lock"))
	equal(t, "patches of a sweep", used(), 1)
	view(t, c, id, self)
	equal(t, "patches in use", used(), 2)
	first.Release()
	equal(t, "patches after a release", used(), 1)

	c = openCache(t, c.cfg)
	must(t, os.Remove(top+"/set/b.lock"))
	view(t, c, id, self) // before the surviving run's lease is renewed
	renewed, err := c.Use(id)
	must(t, err)
	equal(t, "patches after a restart", used(), 2)
	renewed.Release()
	equal(t, "patches after the surviving run", used(), 1)

	t.Setenv(proc.BootIDVariable, "next")
	c = openCache(t, c.cfg)
	equal(t, "patches after a reboot", used(), 0)
	v, _ := view(t, c, id, self)
	equal(t, "restored lock", read(t, v.Parts[0].Patch)["b.lock"], "b")
}

func TestProtect(t *testing.T) {
	c := openCache(t, Config{})
	dir := files{"d/a": "a", "link": "-> d/a"}.create(t)
	_, first := view(t, c, snapshot(t, c, dir, venv).ID, self)
	modes := func(l *Lease) string {
		return fmt.Sprintf("%o %o", statOf(t, l.Dir, "d").Mode&0o777, statOf(t, l.Dir, "d/a").Mode&0o777)
	}
	must(t, first.Protect())
	equal(t, "protected", modes(first), "555 444")
	_, second := view(t, c, snapshot(t, c, files{"b": "b"}.writeTo(t, dir), venv).ID, self)
	equal(t, "links", statOf(t, second.Dir, "d/a").Nlink, 2)
	equal(t, "next version", modes(second), "755 644")
	must(t, first.Protect())
	equal(t, "protected again", modes(first), "555 444")
	_, err := first.View(t.Context(), self, nil)
	must(t, err)
	equal(t, "restored", modes(first), "755 644")
}
