//go:build linux && full

package datamove

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/node/datadir"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		m.Run()
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func tempDir(t *testing.T) string {
	t.Helper()
	needs.Root(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	return dir
}

// disk returns a directory on a file system of its own.
func disk(t *testing.T, size string) string {
	dir := tempDir(t)
	needs.Disk(t, dir, "size="+size)
	return dir
}

const ana = 1000

var written = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// usersNode creates home/cvlab as an ordinary user's node and its jobs would, and returns its path.
func usersNode(t *testing.T, home string) string {
	t.Helper()
	dir := home + "/cvlab"
	for name, content := range map[string]string{
		"cvlab/cluster.json": "cluster", "cvlab/runs/1/1/model\xff.pt": "weights", "cvlab/runs/1/1/tool": "program",
		"cvlab/people/environments/x/python": "derived", "cache/torch.so": "library", "private": "secret",
	} {
		path := filepath.Join(home, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644), os.Chtimes(path, written, written))
	}
	run := dir + "/runs/1/1/"
	must(t, os.Link(run+"model\xff.pt", run+"best.pt"), os.Link(home+"/cache/torch.so", run+"a.so"), os.Link(run+"a.so", run+"b.so"),
		os.Symlink("1", dir+"/runs/1/work"), os.Symlink(dir+"/data", run+"data"), os.Symlink(home+"/private", run+"planted"),
		os.Symlink("../cache", dir+"/beside"))
	must(t, filepath.WalkDir(home, func(path string, _ fs.DirEntry, err error) error { return errors.Join(err, os.Lchown(path, ana, ana)) }))
	must(t, os.Chmod(run+"tool", 0o755|fs.ModeSetuid), os.Chmod(dir, 0o711))
	return dir
}

// describe returns the owner, mode and content of everything below dir.
func describe(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		var content []byte
		switch target, lerr := os.Readlink(path); {
		case lerr == nil:
			content = []byte(target)
		case !info.IsDir():
			if content, err = os.ReadFile(path); !info.ModTime().Equal(written) {
				content = append(content, " (touched)"...)
			}
		}
		all[strings.TrimPrefix(path, dir)] = strings.TrimSpace(fmt.Sprintf("%d %v %s", ownerOf(info).UID, info.Mode(), content))
		return err
	}))
	return all
}

func planned(t *testing.T, journal, from, to string) *Move {
	t.Helper()
	m, err := Plan(journal, from, to, Owner{})
	must(t, err)
	must(t, m.Save())
	return m
}

func TestMove(t *testing.T) {
	for _, how := range []string{"in place", "renamed", "copied"} {
		t.Run(how, func(t *testing.T) {
			top := tempDir(t)
			home := top + "/home"
			journal := top + "/journal"
			from := usersNode(t, home)
			before := describe(t, from)
			to := from
			beside := "../cache"
			switch how {
			case "renamed":
				to = top + "/var/lib/cvlab"
				beside = home + "/cache"
			case "copied":
				to = disk(t, "1m") + "/cvlab"
				beside = home + "/cache"
				must(t, os.Mkdir(to, 0o755))
			}
			copied := false
			must(t, planned(t, journal, from, to).Commit(t.Context(), func(uint64) { copied = true }))
			if copied != (how == "copied") {
				t.Errorf("copied = %v", copied)
			}

			// Every later step starts from the journal, as after a crash, and is repeated.
			load := func() *Move {
				m, err := Load(journal)
				if must(t, err); !m.Committed() {
					t.Fatal("the move is not committed")
				}
				return m
			}
			cancelled, cancel := context.WithCancel(t.Context())
			cancel()
			if err := load().Adopt(cancelled); !errors.Is(err, context.Canceled) {
				t.Errorf("a cancelled Adopt returns %v", err)
			}
			must(t, load().Adopt(t.Context()))
			must(t, os.Lchown(to+"/runs/1/1", 2000, 2000)) // the new node has handed a run to its user
			must(t, load().Adopt(t.Context()), load().Retire(), load().Retire(), load().Forget())

			dirs := strings.TrimPrefix(before["/runs"], "1000 ")
			file := func(content string) string {
				return "0" + strings.TrimSuffix(before["/cluster.json"], "cluster")[4:] + content
			}
			want := map[string]string{
				"": "0 drwx------", "/people": "0 " + dirs, "/runs": "0 " + dirs, "/runs/1": "0 " + dirs, "/runs/1/1": "2000 " + dirs,
				"/cluster.json": file("cluster"), "/runs/1/1/model\xff.pt": file("weights"), "/runs/1/1/best.pt": file("weights"),
				"/runs/1/1/a.so": file("library"), "/runs/1/1/b.so": file("library"),
				"/runs/1/1/tool": "0 -rwxr-xr-x program", // no longer setuid
				"/runs/1/work":   "0 Lrwxrwxrwx 1", "/runs/1/1/data": "0 Lrwxrwxrwx " + to + "/data",
				"/runs/1/1/planted": "0 Lrwxrwxrwx " + home + "/private", "/beside": "0 Lrwxrwxrwx " + beside,
			}
			if d := cmp.Diff(want, describe(t, to)); d != "" {
				t.Errorf("the data (-want +got):\n%s", d)
			}
			for _, names := range [][2]string{{"model\xff.pt", "best.pt"}, {"a.so", "b.so"}} {
				a, aerr := os.Stat(from + "/runs/1/work/" + names[0]) // by the old path
				b, berr := os.Stat(to + "/runs/1/1/" + names[1])
				if must(t, aerr, berr); !os.SameFile(a, b) {
					t.Errorf("%q are no longer one file", names)
				}
			}
			for _, name := range []string{"/private", "/cache", "/cache/torch.so"} {
				if got := describe(t, home)[name]; !strings.HasPrefix(got, "1000 ") {
					t.Errorf("%s is outside the data, but is now %q", name, got)
				}
			}
			if m, err := Load(journal); m != nil || err != nil {
				t.Errorf("the journal remains: %+v, %v", m, err)
			}
		})
	}
}

// A copy that fails or is interrupted leaves the source as it was, and nothing at the destination.
func TestAbort(t *testing.T) {
	for _, cause := range []string{"full disk", "Ctrl-C"} {
		t.Run(cause, func(t *testing.T) {
			home := tempDir(t)
			other := disk(t, "1m")
			from := usersNode(t, home)
			before := describe(t, from)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			err := planned(t, home+"/journal", from, other+"/cvlab").Commit(ctx, func(uint64) {
				if cause == "Ctrl-C" {
					cancel()
					return
				}
				must(t, os.WriteFile(other+"/filler", make([]byte, 1<<20), 0o600))
			})
			m, lerr := Load(home + "/journal")
			if must(t, lerr); err == nil || m.Committed() {
				t.Fatalf("Commit returns %v, and Committed %v", err, m.Committed())
			}
			must(t, m.Abort(), m.Abort(), m.Forget(), remove(other+"/filler"))
			if d := cmp.Diff(before, describe(t, from)); d != "" {
				t.Errorf("the source has changed:\n%s", d)
			}
			if left := describe(t, other); len(left) != 1 {
				t.Errorf("left at the destination: %v", left)
			}
		})
	}
}

// The former owner can put any directory at the old path. Root must neither close nor delete it.
func TestAReplacedSourceIsLeftAlone(t *testing.T) {
	home := tempDir(t)
	from := usersNode(t, home)
	m := planned(t, home+"/journal", from, disk(t, "1m")+"/cvlab")
	must(t, os.Rename(from, home+"/real"), os.Symlink(home+"/cache", from))
	before := describe(t, home+"/cache")
	if err := m.Commit(t.Context(), func(uint64) {}); err == nil {
		t.Error("Commit has followed a symlink")
	}
	must(t, os.Remove(from), os.Rename(home+"/real", from), m.Commit(t.Context(), func(uint64) {}))
	must(t, os.Rename(from, home+"/real"), os.Rename(home+"/cache", from), m.Retire())
	if d := cmp.Diff(before, describe(t, from)); d != "" {
		t.Errorf("the other directory has changed:\n%s", d)
	}
}

func TestPlanRefuses(t *testing.T) {
	top := tempDir(t)
	small := disk(t, "4k")
	from := usersNode(t, top+"/home")
	refused := func(to, want string) {
		t.Helper()
		if _, err := Plan(top+"/journal", from, to, Owner{}); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "--move-to") {
			t.Errorf("to %s: %v, want %q and the next step", to, err, want)
		}
	}
	refused(from+"/runs/new", "one contains the other")
	refused(top, "one contains the other")
	refused(usersNode(t, top+"/other"), "another installation")
	refused(top+"/home/cache", "not empty")
	refused(top+"/home/private", "not a directory")
	refused(small, "is a mount point")
	refused(small+"/cvlab", "is free")
	needs.Disk(t, from+"/people", "size=4k")
	refused(top+"/new", "inside the data directory")
}

// After a power cut at any point, the data is complete on the side that the journal names.
func TestPowerLossDuringAMove(t *testing.T) {
	d := powerloss.New(t)
	from := d.Dir + "/home/cvlab"
	to := d.Dir + "/var/lib/cvlab"
	must(t, os.MkdirAll(from, 0o700), os.Mkdir(d.Dir+"/etc", 0o700), os.WriteFile(from+"/file", []byte("data"), 0o600),
		os.Link(from+"/file", d.Dir+"/home/link"), os.Chown(from+"/file", ana, ana), os.Chown(from, ana, ana))
	d.Settle()
	m := planned(t, d.Dir+"/etc/journal", from, to)
	d.WantDurable("etc/journal")
	must(t, m.Commit(t.Context(), nil))
	committed := d.Now()
	must(t, m.Adopt(t.Context()), m.Retire(), m.Forget())
	d.WantDurable("etc/journal")
	d.EachCrash(func(c powerloss.Crash) error {
		m, err := Load(c.Dir + "/etc/journal")
		if err != nil {
			return err
		}
		moved := c.After(committed)
		if m != nil {
			m.To = c.Dir + "/var/lib/cvlab"
			if moved && !m.Committed() {
				return errors.New("the commit is lost")
			}
			moved = m.Committed()
		}
		file := "/home/cvlab/file"
		if moved {
			file = "/var/lib/cvlab/file"
		}
		text, err := os.ReadFile(c.Dir + file)
		if string(text) != "data" {
			return fmt.Errorf("moved = %v, and the file there contains %q (%v)", moved, text, err)
		}
		return nil
	})
}

// syncfs does not reach the disk of package powerloss. The image of a mounted file system has
// exactly what would survive a power cut.
func TestPowerLossAfterACopy(t *testing.T) {
	top := tempDir(t)
	mount := func(image string) string {
		dir := tempDir(t)
		if out, err := exec.Command("mount", "-o", "loop", image, dir).CombinedOutput(); err != nil {
			needs.Missing(t, "cannot mount a loop device: %v: %s", err, out)
		}
		t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
		return dir
	}
	image := top + "/image"
	must(t, os.WriteFile(image, nil, 0o600), os.Truncate(image, 8<<20), exec.Command(needs.Program(t, "mkfs.ext4", "e2fsprogs"), "-q", image).Run())
	m := planned(t, top+"/journal", usersNode(t, top+"/home"), mount(image)+"/cvlab")
	for i, step := range []func() error{
		func() error { return m.Commit(t.Context(), func(uint64) {}) },
		func() error { return m.Adopt(t.Context()) },
	} {
		must(t, step())
		survived, err := os.ReadFile(image)
		must(t, err, os.WriteFile(fmt.Sprint(image, i), survived, 0o600))
		if d := cmp.Diff(describe(t, m.To), describe(t, mount(fmt.Sprint(image, i))+"/cvlab")); d != "" {
			t.Errorf("a power cut after step %d changes the data:\n%s", i, d)
		}
	}
}

func TestMoveWithoutFreeInodes(t *testing.T) {
	top := disk(t, "8m,nr_inodes=200")
	to := tempDir(t) + "/cvlab"
	from := usersNode(t, top+"/home")
	datadir.ReserveInodes(from, nil)
	exhaust := func() {
		for i := 0; os.WriteFile(fmt.Sprint(top, "/", i), nil, 0o600) == nil; {
			i++
		}
	}
	exhaust()
	datadir.ReleaseInodes(from)
	m := planned(t, top+"/journal", from, to)
	exhaust()
	must(t, m.Commit(t.Context(), func(uint64) {}), m.Adopt(t.Context()), m.Retire(), m.Forget())
	if text, err := os.ReadFile(to + "/runs/1/1/best.pt"); string(text) != "weights" {
		t.Errorf("the model has %q, %v", text, err)
	}
}
