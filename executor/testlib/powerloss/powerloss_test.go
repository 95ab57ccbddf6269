//go:build full

package powerloss

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

func TestMain(m *testing.M) {
	if Serve() {
		return
	}
	os.Exit(m.Run())
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// play runs steps such as "write a text; sync a" in dir.
func play(t *testing.T, dir, script string) {
	t.Helper()
	for step := range strings.SplitSeq(script, ";") {
		w := strings.Fields(step)
		name := filepath.Join(dir, w[1])
		with := func(flag int, do func(*os.File) error) {
			f, err := os.OpenFile(name, flag, 0o600)
			must(t, err)
			must(t, do(f), f.Close())
		}
		write := func(f *os.File) error { _, err := f.WriteString(w[2]); return err }
		switch w[0] {
		case "write":
			with(os.O_WRONLY|os.O_CREATE|os.O_TRUNC, write)
		case "append":
			with(os.O_WRONLY|os.O_APPEND, write)
		case "osync":
			with(os.O_WRONLY|os.O_CREATE|os.O_SYNC, write)
		case "sync":
			with(os.O_RDONLY, (*os.File).Sync)
		case "datasync":
			with(os.O_RDONLY, func(f *os.File) error { return unix.Fdatasync(int(f.Fd())) })
		case "mkdir":
			must(t, os.Mkdir(name, 0o700))
		case "remove":
			must(t, os.Remove(name))
		case "rename":
			must(t, os.Rename(name, filepath.Join(dir, w[2])))
		case "link":
			must(t, os.Link(name, filepath.Join(dir, w[2])))
		case "symlink":
			must(t, os.Symlink(w[2], name))
		default:
			t.Fatalf("unknown step %q", step)
		}
	}
}

// list describes a tree in the form "a=text d/ d/b=text".
func list(t *testing.T, dir string) string {
	t.Helper()
	var all []string
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
		case e.IsDir():
			all = append(all, name+"/")
		default:
			var data []byte
			data, err = os.ReadFile(filepath.Join(dir, name))
			all = append(all, name+"="+string(data))
		}
		return err
	}))
	return strings.Join(all, " ")
}

func TestOnlySyncedChangesSurvive(t *testing.T) {
	const old = "write a old; sync a; sync .; "
	for _, c := range []struct{ script, want string }{
		{"write a new", ""},
		{"write a new; sync a", ""},
		{"write a new; sync .", "a="},
		{"write a new; sync a; sync .", "a=new"},
		{"write a new; sync .; datasync a", "a=new"},
		{"osync a new; sync .", "a=new"},
		{old + "append a er", "a=old"},
		{old + "write a x; sync .", "a=old"},
		{old + "write a x; sync a", "a=x"},
		{old + "remove a", "a=old"},
		{old + "remove a; sync .", ""},
		{old + "write b new; sync b; rename b a", "a=old"},
		{old + "write b new; rename b a; sync .", "a="},
		{old + "write b new; sync b; rename b a; sync .", "a=new"},
		{old + "link a b", "a=old"},
		{old + "link a b; sync .; append b er; sync a", "a=older b=older"},
		{old + "symlink b a; sync .", "a=old b=old"},
		{"mkdir d; write d/a new; sync d/a; sync d", ""},
		{"mkdir d; write d/a new; sync d/a; sync .", "d/"},
		{"mkdir d; write d/a new; sync d/a; sync d; rename d e; sync .", "e/ e/a=new"},
		{"mkdir d; " + old + "rename a d/a; sync d", "a=old d/ d/a=old"},
		{"mkdir d; " + old + "rename a d/a; sync .", "d/"},
		{"mkdir d; mkdir e; sync .; rename e d/e", "d/ e/"},
		{"mkdir d; mkdir e; sync .; rename e d/e; sync d", "d/ d/e/"},
		{"mkdir d; mkdir d/e; sync .; sync d; rename d/e e; rename d e/d; sync e; rename e/d f", "d/ d/e/"},
	} {
		t.Run("", func(t *testing.T) {
			d := New(t)
			play(t, d.Dir, c.script)
			if got := list(t, d.Image()); got != c.want {
				t.Errorf("%s: the image has %q, want %q", c.script, got, c.want)
			}
			must(t, d.Cut(AllUnsynced))
			if got := list(t, d.Dir); got != c.want {
				t.Errorf("%s: after a cut the disk has %q, want %q", c.script, got, c.want)
			}
		})
	}
}

func TestEachCrashVisitsEveryState(t *testing.T) {
	d := New(t)
	play(t, d.Dir, "write a old")
	d.Settle()
	play(t, d.Dir, "write b new; rename b a; sync .; sync a")
	done := d.Now()
	var states, final []string
	d.EachCrash(func(c Crash) error {
		states = append(states, list(t, c.Dir))
		if c.After(done) {
			final = append(final, list(t, c.Dir))
		}
		return nil
	})
	slices.Sort(states)
	if want := []string{"a=", "a=new", "a=old", "a=old b=", "a=old b=new"}; !slices.Equal(slices.Compact(states), want) {
		t.Errorf("states %q, want %q", states, want)
	}
	if !slices.Equal(final, []string{"a=new"}) {
		t.Errorf("states after the last sync: %q", final)
	}
}

func TestWritesCanBeReordered(t *testing.T) {
	d := New(t)
	first := strings.Repeat("x", pageSize)
	play(t, d.Dir, "write a "+first+"; append a last")
	must(t, d.Cut(AllButLastWrite))
	if got := list(t, d.Dir); got != "a="+strings.Repeat("\x00", pageSize)+"last" {
		t.Errorf("got %q", got)
	}
}

func TestNamesCanBeReordered(t *testing.T) {
	d := New(t)
	play(t, d.Dir, "write a 1; write b 2; sync a; sync b; sync .; remove a; rename b c")
	must(t, d.Cut(AllButLastName))
	if got := list(t, d.Dir); got != "a=1 c=2" {
		t.Errorf("got %q", got)
	}
}

func TestFilesThatWereOpenDoNotReachTheDiskAfterACut(t *testing.T) {
	d := New(t)
	play(t, d.Dir, "write a old; sync a; sync .")
	f, err := os.OpenFile(filepath.Join(d.Dir, "a"), os.O_WRONLY, 0)
	must(t, err, d.Cut(AllUnsynced))
	_, err = f.WriteString("new")
	must(t, err, f.Sync(), f.Close())
	if got := list(t, d.Dir); got != "a=old" {
		t.Errorf("got %q", got)
	}
}

func TestContentMatchesAByteSlice(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	c := &content{}
	want := []byte{}
	resize := func(size int) { want = append(want, make([]byte, max(0, size-len(want)))...)[:size] }
	for i := range 1000 {
		before := c
		wantBefore := slices.Clone(want)
		if off := rnd.IntN(4 * pageSize); i%3 == 0 {
			c = c.resized(int64(off))
			resize(off)
		} else {
			p := bytes.Repeat([]byte{byte(i)}, rnd.IntN(2*pageSize))
			c = c.written(p, int64(off))
			resize(max(len(want), off+len(p)))
			copy(want[off:], p)
		}
		buf := bytes.Repeat([]byte{0xff}, 8*pageSize)
		off := rnd.IntN(len(want) + 1)
		if !bytes.Equal(c.read(buf, int64(off)), want[off:]) || !bytes.Equal(before.read(buf, 0), wantBefore) {
			t.Fatalf("step %d: the new version is wrong, or the old one has changed", i)
		}
	}
}

func TestLocksAndSocketsWork(t *testing.T) {
	d := New(t)
	for i, want := range []error{nil, unix.EWOULDBLOCK} {
		f, err := os.Open(d.Dir)
		must(t, err)
		defer f.Close()
		if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, want) {
			t.Errorf("lock %d: %v, want %v", i, err, want)
		}
	}
	t.Chdir(d.Dir) // the path of a socket is limited to 107 bytes
	l, err := net.Listen("unix", "socket")
	must(t, err)
	c, err := net.Dial("unix", "socket")
	must(t, err)
	must(t, c.Close(), l.Close())
}

// bbolt memory-maps its file and orders its page writes with syncs.
func TestBoltKeepsItsCommitsOnlyIfItSyncs(t *testing.T) {
	for _, noSync := range []bool{false, true} {
		t.Run(fmt.Sprint("NoSync=", noSync), func(t *testing.T) {
			d := New(t)
			db, err := bbolt.Open(filepath.Join(d.Dir, "db"), 0o600, &bbolt.Options{NoSync: noSync, NoGrowSync: noSync})
			must(t, err)
			d.Settle()
			for i := range 20 {
				runtime.GC()
				must(t, db.Update(func(tx *bbolt.Tx) error {
					b, err := tx.CreateBucket([]byte{byte(i)})
					if err != nil {
						return err
					}
					return b.Put([]byte("key"), make([]byte, 3*pageSize))
				}))
			}
			must(t, db.Close(), d.Cut(AllUnsynced))
			db, err = bbolt.Open(filepath.Join(d.Dir, "db"), 0o600, nil)
			must(t, err)
			kept := 0
			must(t, db.View(func(tx *bbolt.Tx) error {
				return tx.ForEach(func([]byte, *bbolt.Bucket) error { kept++; return nil })
			}), db.Close())
			want := 20
			if noSync {
				want = 0
			}
			if kept != want {
				t.Errorf("%d commits have survived, want %d", kept, want)
			}
		})
	}
}
