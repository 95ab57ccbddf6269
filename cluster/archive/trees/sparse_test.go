//go:build full

package trees

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestHolesAndHardLinksTakeNoRoom(t *testing.T) {
	needs.Slow(t)
	dir := files{"small": "s", "hollow": "", "middle": "", "same": "text", "text": "text", "empty": "", "z/": "", "dense": noise(1, 1<<20)}.create(t)
	f, err := os.OpenFile(dir+"/middle", os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("data"), PieceSize+3*holeSize-2)
	must(t, err, f.Truncate(3*PieceSize+5), f.Close(), os.Truncate(dir+"/small", 1<<20), os.Truncate(dir+"/hollow", 2*PieceSize))
	names := []string{"small", "hollow", "middle", "text", "empty", "dense"}
	for _, name := range names {
		must(t, os.Link(dir+"/"+name, dir+"/z/"+name))
	}
	var need int64
	a, b := openCache(t, Config{}), openCache(t, Config{MakeRoom: func(_ context.Context, _ Summary, n int64) error {
		need = max(need, n)
		return nil
	}})
	for version, want := range []int{PieceSize + 2<<20 + 5 + 8, 0} {
		id := scan(t, a, files{fmt.Sprint("same", version): ""}.writeTo(t, dir), pets).ID
		in := receive(t, a, b, id)
		equal(t, "bytes sent", send(t, a, in, in.Missing()), want)
		must(t, in.Close())
		t.Setenv(proc.BootIDVariable, fmt.Sprint(version))
		equal(t, "bytes sent after a reboot", transfer(t, a, b, id), 0)
		copied := dirOf(t, b, id)
		equal(t, "copy", read(t, copied), read(t, dir))
		for _, name := range names {
			st := statOf(t, copied, name)
			equal(t, "inode of "+name, statOf(t, copied, "z/"+name).Ino, st.Ino)
			equal(t, "blocks of "+name, st.Blocks, statOf(t, dir, name).Blocks)
			equal(t, name+" is an unrelated file", st.Ino == statOf(t, copied, "same").Ino, false)
		}
		footprint, _, err := a.Footprint(id, ID{})
		must(t, err)
		equal(t, "estimates in 64 KiB", []int64{need >> 16, int64(footprint) >> 16}, []int64{16, 16})
	}
}

func TestAHugeSparseFile(t *testing.T) {
	dir := files{"data.mdb": "records"}.create(t)
	must(t, os.Truncate(dir+"/data.mdb", 1<<37))
	a, b := openCache(t, Config{}), openCache(t, Config{})
	id := scan(t, a, dir, pets).ID
	equal(t, "bytes sent", transfer(t, a, b, id), PieceSize)
	st := statOf(t, dirOf(t, b, id), "data.mdb")
	equal(t, "size and blocks", []int64{st.Size, st.Blocks}, []int64{1 << 37, statOf(t, dir, "data.mdb").Blocks})
}

func TestNewBytes(t *testing.T) {
	c := openCache(t, Config{})
	dir := files{"venv/m.py": "module"}.create(t)
	for i := range 3 * maxCandidates {
		path := fmt.Sprintf("conda/%d/__init__.py", i)
		must(t, os.Chtimes(files{path: "x"}.writeTo(t, dir)+"/"+path, time.Time{}, time.Unix(int64(i), 0)))
	}
	stored := func(include ...string) int64 {
		return snapshot(t, c, dir, Header{Owner: "ana", Kind: Environment, Lineage: include[0], Include: include}).NewBytes
	}
	equal(t, "first", stored("conda"), 3*maxCandidates)
	equal(t, "unchanged", stored("conda"), 0)
	files{"conda/0/__init__.py": "new"}.writeTo(t, dir)
	equal(t, "one file", stored("conda"), 3)
	equal(t, "venv", stored("venv", "conda"), 6)
}
