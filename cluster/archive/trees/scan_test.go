//go:build full

package trees

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func unchanged(t testing.TB, c *Cache, id ID) bool {
	t.Helper()
	same, err := c.Unchanged(t.Context(), id)
	must(t, err)
	return same
}

func TestOnlyContentMakesANewVersion(t *testing.T) {
	content := files{"a/1": "one", "a/2": "two", "link": "-> a/1", "empty/": ""}
	old := time.Unix(1e9, 0)
	changes := map[string]func(dir string) error{
		"same size and time": func(dir string) error {
			return errors.Join(os.WriteFile(dir+"/a/1", []byte("uno"), 0), os.Chtimes(dir+"/a/1", old, old))
		},
		"last removed":  func(dir string) error { return os.Remove(dir + "/link") },
		"empty removed": func(dir string) error { return os.Remove(dir + "/empty") },
		"renamed":       func(dir string) error { return os.Rename(dir+"/a/2", dir+"/a/3") },
		"executable":    func(dir string) error { return os.Chmod(dir+"/a/2", 0o755) },
		"link": func(dir string) error {
			return errors.Join(os.Remove(dir+"/link"), os.Symlink("a/2", dir+"/link"))
		},
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			c := openCache(t, Config{})
			dir := content.create(t)
			id := scan(t, c, content.create(t), pets).ID
			equal(t, "ID of the same content", scan(t, c, dir, pets).ID, id)
			must(t, os.Chtimes(dir+"/a/1", old, old))
			settle(t)
			equal(t, "unchanged after a touch", unchanged(t, c, id), true)
			must(t, change(dir))
			equal(t, "unchanged", unchanged(t, c, id), false)
			_, err := c.Use(id)
			fails(t, err, ErrNotFound, "")
			if scan(t, c, dir, pets).ID == id {
				t.Error("the ID is the same")
			}
		})
	}
}

func TestAnUpdateReplacesTheOriginalAcrossRestarts(t *testing.T) {
	c := openCache(t, Config{})
	parent := files{"\xff/a": "1", "\xff/.env": "A=1", "\xfe": "-> \xff"}.create(t)
	dir := parent + "/\xfe"
	settle(t)
	first := scan(t, c, dir, pets)
	files{"a": "2", "b": "22"}.writeTo(t, dir)
	second := scan(t, c, dir, pets)
	equal(t, "size", [2]int64{second.Files, second.Bytes}, [2]int64{2, 3})
	c = openCache(t, c.cfg)
	old, _ := c.Info(first.ID)
	now, _ := c.Info(second.ID)
	equal(t, "originals", []string{old.Original, now.Original}, []string{"", dir})
	equal(t, "summary", now.Summary, second.Summary)
	lease, err := c.Use(second.ID)
	must(t, err)
	lease.Release()
	equal(t, "lease", []any{lease.Dir, lease.Original, lease.Withheld}, []any{parent + "/\xff", true, []string{".env"}})
}

func TestTheStatCacheAvoidsReading(t *testing.T) {
	c := openCache(t, Config{})
	dir := images(600).create(t)
	settle(t)
	id := scan(t, c, dir, pets).ID
	reads := func() bool {
		s := &scanner{cache: c, dir: dir, header: pets}
		found, err := s.run(t.Context())
		must(t, err)
		found.discard()
		equal(t, "ID", found.ID, id)
		return s.hashed.Load()
	}
	must(t, c.Remove(id))
	equal(t, "reads with a cache", reads(), false)
	f, err := os.OpenFile(c.statCachePath(dir, &pets), os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt(make([]byte, 8), 70) // in the first digest
	must(t, err, f.Close())
	equal(t, "reads with a damaged cache", reads(), true)
	equal(t, "reads afterward", reads(), false)
}

func TestAdopt(t *testing.T) {
	a, b := openCache(t, Config{}), openCache(t, Config{})
	id := scan(t, a, images(5).create(t), pets).ID
	addManifest(t, a, b, id)
	same := images(5).create(t)
	for _, dir := range []string{images(4).create(t), newDir(t), same + "/none", same + "/class0/0.jpg", same} {
		got, err := b.Adopt(t.Context(), id, dir, nil)
		must(t, err)
		equal(t, "adopts "+dir, got, dir == same)
	}
	equal(t, "directory", dirOf(t, b, id), same)
	transfer(t, b, openCache(t, Config{}), id)
}

func TestAdoptSourceReadsOnlyNewerFiles(t *testing.T) {
	a := openCache(t, Config{})
	dir := images(5).create(t)
	id := scan(t, a, dir, pets).ID
	file := dir + "/class0/0.jpg"
	// Only the content and the ctime reveal this change.
	mtime := time.Unix(statOf(t, file, "").Mtim.Unix())
	must(t, os.WriteFile(file, []byte("IMAGE 000000"), 0o644), os.Chtimes(file, mtime, mtime))
	adopts := func(scanned time.Time) bool {
		b := openCache(t, Config{})
		addManifest(t, a, b, id)
		same, err := b.AdoptSource(t.Context(), id, dir, scanned, nil)
		must(t, err)
		return same
	}
	later := time.Now().Add(time.Hour)
	equal(t, "adopts a file that is older than the scan unread", adopts(later), true)
	equal(t, "adopts a file that changed after the scan", adopts(time.Unix(statOf(t, file, "").Ctim.Unix())), false)
	must(t, os.Chtimes(file, later, later))
	equal(t, "adopts a file with another mtime", adopts(later), false)
}

func TestLinksOfADataset(t *testing.T) {
	top := newDir(t)
	files{
		"raw/a.jpg": "a", "raw/more/b.jpg": "b", "raw/more/sibling": "-> ../a.jpg", "raw/more/self": "-> .",
		"raw/more/back": "-> ../../set/blobs/1",
		"set/blobs/1":   "weights", "set/snapshots/main/model.bin": "-> ../../blobs/1",
		"set/absolute": "-> " + top + "/set/blobs", "set/file": "-> ../raw/a.jpg", "set/dir": "-> " + top + "/raw/more",
		"set/broken": "-> ../gone", "set/up": "-> ..", "set/topipe": "-> ../pipe",
	}.writeTo(t, top)
	must(t, unix.Mkfifo(top+"/pipe", 0o644), unix.Mkfifo(top+"/set/pipe", 0o644))
	a, b := openCache(t, Config{}), openCache(t, Config{})
	r := scan(t, a, top+"/set", pets)
	transfer(t, a, b, r.ID)
	equal(t, "copy", read(t, dirOf(t, b, r.ID)), files{
		"blobs/1": "weights", "snapshots/main/model.bin": "-> ../../blobs/1", "absolute": "-> blobs", "file": "a",
		"dir/b.jpg": "b", "dir/sibling": "a", "dir/back": "-> ../blobs/1", "broken": "-> ../gone",
	})
	equal(t, "omitted", r.Omitted, []Omission{
		{"broken", BrokenLink}, {"dir/self", LinkLoop}, {"pipe", Special}, {"topipe", Special}, {"up", LinkLoop},
	})

	root, err := new(guard).resolve(unix.AT_FDCWD, top+"/set")
	must(t, err)
	defer closeFD(root.fd)
	e := &estimator{ctx: t.Context(), root: root}
	must(t, e.add(root.fd, ".", true))
	equal(t, "estimate, without the link behind a link", e.total, Progress{TotalFiles: r.Files - 1, TotalBytes: r.Bytes - 1})
}

func TestAnEnvironmentWithItsBaseInterpreter(t *testing.T) {
	top := newDir(t)
	files{
		"home": "-> disk", "disk/notes": "private", "src/pkg/m.py": "m",
		"base/bin/python3": "#!python", "base/pkgs/zlib/z.so": "z", "base/lib/z.so": "-> ../pkgs/zlib/z.so",
		"base/envs/other/x": "x", "base/envs/v/bin/python": "-> " + top + "/base/bin/python3",
		"base/envs/v/bin/python2": "-> " + top + "/disk/notes", "base/envs/v/lib64": "-> lib",
		"base/envs/v/lib/pkg": "-> " + top + "/src/pkg", "base/envs/v/lib/sh": "-> /bin/sh",
	}.writeTo(t, top)
	h := venv
	rel := top[1:]
	h.Include = []string{rel + "/home", rel + "/base/envs/v", rel + "/base"}
	h.Exclude = []string{rel + "/base/pkgs", rel + "/base/envs"}
	c := openCache(t, Config{})
	r := snapshot(t, c, "/", h)
	equal(t, "copy", read(t, dirOf(t, c, r.ID)+top), files{
		"home": "-> disk", "base/bin/python3": "#!python", "base/lib/z.so": "z",
		"base/envs/v/bin/python": "-> " + top + "/base/bin/python3", "base/envs/v/bin/python2": "-> " + top + "/disk/notes",
		"base/envs/v/lib64": "-> lib", "base/envs/v/lib/pkg/m.py": "m", "base/envs/v/lib/sh": "-> /bin/sh",
	})
	equal(t, "omitted", r.Omitted, []Omission{{rel + "/base/envs/v/bin/python2", ExternalLink}, {rel + "/base/envs/v/lib/sh", ExternalLink}})
	files{"new": "x", "base/pkgs/new": "x"}.writeTo(t, top)
	equal(t, "unchanged", unchanged(t, c, r.ID), true)
	must(t, os.Remove(top+"/home"))
	equal(t, "unchanged without an included path", unchanged(t, c, r.ID), false)
}

func TestCompiledModulesAreNotAChange(t *testing.T) {
	content := files{"lib/a.py": "a", "lib/__pycache__/a.pyc": "compiled", "lib/p/b.py": "b"}
	c := openCache(t, Config{})
	dir := content.create(t)
	id := snapshot(t, c, dir, venv).ID
	files{"lib/__pycache__/a.pyc": "again", "lib/p/__pycache__/b.pyc": "new"}.writeTo(t, dir)
	equal(t, "unchanged", unchanged(t, c, id), true)
	equal(t, "second snapshot", snapshot(t, c, dir, venv).ID, id)
	files{"lib/a.py": "edited"}.writeTo(t, dir)
	edited := snapshot(t, c, dir, venv).ID
	equal(t, "new copy", read(t, dirOf(t, c, edited)), read(t, dir))
	equal(t, "old copy", read(t, dirOf(t, c, id)), content)
	equal(t, "old version unchanged", unchanged(t, c, id), false)
}

func TestCredentialsStayBehind(t *testing.T) {
	token := "hf_" + strings.Repeat("x", 34)
	key := "-----BEGIN " + "PRIVATE KEY-----\n"
	secret := files{
		"token": token, "stored_tokens": "[a]\nhf_token = " + token, "a/.netrc": "x", "a/kaggle.json": "{}", "tls.pem": key,
		".git/config": "url = https://ana:" + token + "@example.com/x", "pip.conf": "index-url = https://a:b@example.com",
		"lib/python3/site-packages/.env": "A=1", "innocent": "-> " + files{"id_rsa": "x"}.create(t) + "/id_rsa",
	}
	public := files{
		"cacert.pem": "-----BEGIN CERTIFICATE-----", "token.py": "NAME = 1", "tokenizer.json": "{}", "tokens.txt": "a\nb",
		"keypoints.json": "[]", "b/token": "the", "keys": "c d e",
	}
	packaged := files{"lib/python3/test/keycert.pem": key, "lib/python3/site-packages/p/trust.jks": "x"}
	dir := packaged.writeTo(t, public.writeTo(t, secret.create(t)))
	for _, h := range []Header{pets, venv} {
		c := openCache(t, Config{})
		settle(t)
		scan(t, c, dir, h)
		r := snapshot(t, c, dir, h) // with a stat cache
		copied := read(t, dirOf(t, c, r.ID))
		omitted := map[string]bool{}
		for _, o := range r.Omitted {
			omitted[o.Path] = o.Reason == Credential
		}
		for _, group := range []struct {
			files
			travels bool
		}{{secret, false}, {public, true}, {packaged, h.Kind == Environment}} {
			for name := range group.files {
				if _, ok := copied[name]; ok != group.travels || omitted[name] == group.travels {
					t.Errorf("%s, %s: copied %v, listed %v", h.Kind, name, ok, omitted[name])
				}
			}
		}
	}
}

func TestTheDataDirectoryIsNoSource(t *testing.T) {
	home := files{
		"node/key": "secret", "node/runs/1/log": "private", "node/data/mnist/x": "digits",
		"set/key": "-> ../node/key", "set/runs": "-> ../node/runs", "set/mnist": "-> ../node/data/mnist", "alias": "-> node/runs",
	}.create(t)
	c := openCache(t, Config{DataDir: home + "/node"})
	for _, dir := range []string{"node", "node/runs/1", "node/trees", "alias", "node/data/../runs"} {
		_, err := c.Scan(t.Context(), home+"/"+dir, pets, nil)
		fails(t, err, ErrForbidden, "")
		h := venv
		h.Include = []string{filepath.Clean(dir) + "/1"}
		_, err = c.Scan(t.Context(), home, h, nil)
		fails(t, err, ErrForbidden, "")
	}
	equal(t, "shared files", scan(t, c, home+"/node/data", pets).Files, 1)
	r := snapshot(t, c, home, pets)
	equal(t, "copy", read(t, dirOf(t, c, r.ID)), files{"set/mnist": "-> ../node/data/mnist"})
	r = snapshot(t, c, home+"/set", pets)
	equal(t, "copy", read(t, dirOf(t, c, r.ID)), files{"mnist/x": "digits"})
	equal(t, "omitted", r.Omitted, []Omission{{"key", NodeData}, {"runs", NodeData}})
}

func TestSourcesAreReadAsTheirOwner(t *testing.T) {
	needs.Root(t)
	ana := &account.Account{UID: 61001, GID: 61001}
	c := openCache(t, Config{Account: func(context.Context, string) (*account.Account, error) { return ana, nil }})
	for _, closed := range []string{"set/d/file", "set/d", "outside"} {
		top := files{"set/d/file": "text", "set/link": "-> ../outside/file", "outside/file": "more"}.create(t)
		settle(t)
		r := newReader(t, c, scan(t, c, top+"/set", pets).ID)
		_, err := r.ReadPiece(t.Context(), Want{}, nil)
		must(t, err, os.Chmod(top+"/"+closed, 0o700))
		_, err = r.ReadPiece(t.Context(), Want{}, nil)
		fails(t, err, ErrUnreadable, "")
		_, err = c.Snapshot(t.Context(), top+"/set", pets, nil)
		fails(t, err, ErrUnreadable, strings.Replace(closed, "outside", "set/link", 1))
	}
}

func TestAChangedOriginalIsNotServed(t *testing.T) {
	other := files{"file": "evil"}.create(t)
	changes := map[string]func(path string) error{
		"removed":   func(string) error { return nil },
		"rewritten": func(path string) error { return os.WriteFile(path, []byte("evil"), 0o644) },
		"shorter":   func(path string) error { return os.WriteFile(path, []byte("go"), 0o644) },
		"link":      func(path string) error { return os.Symlink(other+"/file", path) },
		"pipe":      func(path string) error { return unix.Mkfifo(path, 0o644) },
		"directory": func(path string) error { return os.Mkdir(path, 0o755) },
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			c := openCache(t, Config{})
			dir := files{"d/file": "good"}.create(t)
			settle(t)
			r := newReader(t, c, scan(t, c, dir, pets).ID)
			must(t, os.Remove(dir+"/d/file"), change(dir+"/d/file"))
			_, err := r.ReadPiece(t.Context(), Want{}, nil)
			fails(t, err, ErrChanged, "d/file")
		})
	}
}

func TestAFileThatChangesDuringASnapshot(t *testing.T) {
	dir := files{"a": "one", "large": noise(1, PieceSize+1)}.create(t)
	for _, name := range []string{"a", "large"} {
		// MakeRoom is called between the scan and the copy.
		c := openCache(t, Config{MakeRoom: func(context.Context, Summary, int64) error {
			f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
			must(t, err)
			_, err = f.WriteString("two")
			return errors.Join(err, f.Close())
		}})
		settle(t)
		_, err := c.Snapshot(t.Context(), dir, venv, nil)
		fails(t, err, ErrChanged, name)
		equal(t, "trees", len(c.List()), 0)
	}
}

func TestAFileThatChangesBeforeItIsHashed(t *testing.T) {
	dir := files{"a": "one"}.create(t)
	st := statOf(t, dir, "a")
	root, err := openDir(dir)
	must(t, err, os.WriteFile(dir+"/a", []byte("one more"), 0))
	defer closeFD(root)
	f := &found{path: "a", size: st.Size, stamp: stampOf(st), id: idOf(st)}
	err = new(scanner).hash(t.Context(), &cursor{root: root}, f, make([]byte, 10))
	fails(t, readError("a", err), ErrChanged, "a")
}

func TestAScanReportsProgressAndCanBeCanceled(t *testing.T) {
	c := openCache(t, Config{})
	dir := images(300).create(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := c.Scan(ctx, dir, pets, nil)
	fails(t, err, context.Canceled, "")
	var last Progress
	_, err = c.Scan(t.Context(), dir, pets, func(p Progress) { last = p })
	must(t, err)
	equal(t, "progress", [2]int64{last.Files, last.Bytes}, [2]int64{300, 3600})
}
