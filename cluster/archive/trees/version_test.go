//go:build full

package trees

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func copyOf(t *testing.T, from *Cache, id ID) files {
	t.Helper()
	to := openCache(t, Config{})
	transfer(t, from, to, id)
	return read(t, dirOf(t, to, id))
}

func TestAVersionSurvivesItsLocksAndCaches(t *testing.T) {
	volatile := files{
		"db/lock.mdb": "1", "uv.lock": "2", "LOCK": "", ".locks/m/x": "3", "a.db-shm": "4", "labels.cache": noise(1, PieceSize+1),
		"__pycache__/a.pyc": "5",
	}
	for name, change := range map[string]func(string) error{
		"removed":   func(string) error { return nil },
		"rewritten": func(path string) error { return os.WriteFile(path, []byte("x"), 0o644) },
		"directory": func(path string) error { return os.Mkdir(path, 0o755) },
	} {
		t.Run(name, func(t *testing.T) {
			c := openCache(t, Config{})
			dir := volatile.writeTo(t, files{"db/data.mdb": "records"}.create(t))
			id := scan(t, c, dir, pets).ID
			want := read(t, dir)
			for path := range volatile {
				must(t, os.Remove(dir+"/"+path), change(dir+"/"+path))
			}
			equal(t, "unchanged", unchanged(t, c, id), true)
			equal(t, "copy", copyOf(t, c, id), want)
			files{"db/data.mdb": "RECORDS"}.writeTo(t, dir)
			equal(t, "unchanged with other data", unchanged(t, c, id), false)
		})
	}
}

func TestVersionsWithoutSavedFiles(t *testing.T) {
	for _, path := range []string{"x.cache", "__pycache__/a.pyc"} {
		c := openCache(t, Config{})
		dir := files{"lock.mdb": "1", path: "old"}.create(t)
		id := scan(t, c, dir, pets).ID
		must(t, os.RemoveAll(c.trees[id].path(savedDir)), os.Remove(dir+"/lock.mdb"))
		equal(t, "unchanged", unchanged(t, c, id), true)
		must(t, os.Remove(dir+"/"+path))
		equal(t, "copy", copyOf(t, c, id), files{"lock.mdb": "\x00", path: "old"})
		must(t, os.RemoveAll(c.trees[id].path(savedDir)))
		equal(t, "unchanged after a loss", unchanged(t, c, id), false)
	}
}

func TestOnlyLocksMakeNoNewVersion(t *testing.T) {
	c := openCache(t, Config{})
	dir := files{"lock.mdb": "1", "uv.lock": "pins", "a.lock": ""}.create(t)
	images(40).writeTo(t, dir+"/0") // several chunks of the hash precede the first lock
	id := scan(t, c, dir, pets).ID
	must(t, os.Remove(dir+"/a.lock"))
	equal(t, "ID", scan(t, c, files{"lock.mdb": "22", ".locks/x": "", "b.lock": ""}.writeTo(t, dir), pets).ID, id)
	next := scan(t, c, files{"uv.lock": "other"}.writeTo(t, dir), pets).ID
	equal(t, "versions", []string{copyOf(t, c, id)["uv.lock"], copyOf(t, c, next)["uv.lock"]}, []string{"pins", "other"})
}

func TestAdditionsAreNotRead(t *testing.T) {
	needs.Root(t)
	ana := &account.Account{UID: 61001, GID: 61001}
	c := openCache(t, Config{Account: func(context.Context, string) (*account.Account, error) { return ana, nil }})
	dir := images(3).create(t)
	id := scan(t, c, dir, pets).ID
	env := scan(t, c, dir, venv).ID
	files{"a": ""}.writeTo(t, dir)
	equal(t, "environment unchanged", unchanged(t, c, env), false)
	files{"closed/x": "x", "class0/secret": "s", "link": "-> closed/x", "a.lock": "", ".env": "A=1"}.writeTo(t, dir)
	must(t, os.Chmod(dir+"/closed", 0), os.Chmod(dir+"/class0/secret", 0), os.Truncate(dir+"/a", maxFileSize+1))
	equal(t, "unchanged", unchanged(t, c, id), true)
	info, _ := openCache(t, c.cfg).Info(id)
	equal(t, "added", info.Added, 4)
	equal(t, "withheld", c.trees[id].original.withheld, []string{".env"})
	equal(t, "copy", copyOf(t, c, id), images(3))
}

func TestVersionsShareAnOriginal(t *testing.T) {
	c := openCache(t, Config{})
	dir := newDir(t)
	var ids []ID
	update := func(change files) (usable string) {
		change.writeTo(t, dir)
		settle(t)
		ids = append(ids, scan(t, c, dir, pets).ID)
		for i, id := range ids {
			if info, _ := c.Info(id); info.Complete() {
				usable += fmt.Sprint(i)
			}
		}
		return usable
	}
	for i := range 4 {
		equal(t, "usable", update(files{fmt.Sprint(i): "x"}), "0123"[:i+1])
	}
	equal(t, "usable after an edit", update(files{"2": "y"}), "014")
	files{"0": "x"}.writeTo(t, dir)
	equal(t, "unchanged", unchanged(t, c, ids[0]), true)
	known := openStatCache(c.statCachePath(dir, &pets))
	defer known.close()
	equal(t, "entries in the stat cache", known.entries(), 4)
	must(t, os.Remove(dir+"/1"))
	equal(t, "usable after a removal", update(nil), "05")
}

// storeAsLegacy rewrites a manifest in format 1, and returns its ID.
func storeAsLegacy(t *testing.T, name string) ID {
	t.Helper()
	data, err := os.ReadFile(name)
	must(t, err)
	d, h, err := newDecoder(bytes.NewReader(data))
	must(t, err)
	var legacy bytes.Buffer
	enc := newEncoder(&legacy, h, legacyFormat)
	for e := new(entry); d.next(e); {
		must(t, enc.add(e))
	}
	about, err := enc.finish()
	must(t, d.err, err, os.WriteFile(name, legacy.Bytes(), 0o600))
	return about.ID
}

func TestTheLegacyFormat(t *testing.T) {
	dir := files{"d/a": "a", "run": "#!", "sparse": ""}.create(t)
	must(t, os.Chmod(dir+"/d/a", 0o400), os.Link(dir+"/run", dir+"/twin"), os.Truncate(dir+"/sparse", 2*PieceSize))
	a, b := openCache(t, Config{}), openCache(t, Config{})
	id := scan(t, a, dir, pets).ID
	equal(t, "ID in format 1", storeAsLegacy(t, a.trees[id].path(manifestFile)), id)
	a = openCache(t, a.cfg)
	equal(t, "bytes sent", transfer(t, a, b, id), 5)
	manifest, err := os.ReadFile(b.trees[id].path(manifestFile))
	must(t, err)
	equal(t, "passed on as it is", strings.HasPrefix(string(manifest), "cvlab tree 1\n"), true)
	equal(t, "copy", read(t, dirOf(t, b, id)), read(t, dir))
	equal(t, "mode", statOf(t, dirOf(t, b, id), "d/a").Mode&0o777, 0o644)
	equal(t, "unchanged after the upgrade", unchanged(t, a, id), true)
}
