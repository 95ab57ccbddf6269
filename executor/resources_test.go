//go:build full

package executor

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

const mib = 1 << 20

// playConsumer performs steps such as "private=64", with sizes in MiB, and prints "ready".
func playConsumer(steps []string) error {
	for _, step := range steps {
		what, amount, _ := strings.Cut(step, "=")
		n, _ := strconv.Atoi(amount) // 0 for steps without an amount
		var err error
		switch what {
		case "private":
			err = allocate(n*mib, unix.MAP_PRIVATE)
		case "shared":
			err = allocate(n*mib, unix.MAP_SHARED)
		case "cache":
			err = fillPageCache(n * mib)
		case "write":
			err = os.WriteFile("written", bytes.Repeat([]byte{1}, n*mib), 0o600)
		case "spin": // for n milliseconds of CPU time
			for use := new(unix.Rusage); err == nil && use.Utime.Nano()+use.Stime.Nano() < int64(n)*1e6; {
				err = unix.Getrusage(unix.RUSAGE_SELF, use)
			}
		case "exit":
			return nil
		}
		if err != nil {
			return err
		}
	}
	fmt.Println("ready")
	time.Sleep(time.Hour)
	return nil
}

func allocate(size, flags int) error {
	pages, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, flags|unix.MAP_ANONYMOUS)
	for i := 0; i < len(pages); i += os.Getpagesize() {
		pages[i] = 1
	}
	return err
}

// fillPageCache reads a sparse file, which takes no disk space.
func fillPageCache(size int) error {
	f, err := os.Create("sparse")
	if err != nil {
		return err
	}
	if err = f.Truncate(int64(size)); err == nil {
		_, err = io.Copy(io.Discard, f)
	}
	return errors.Join(err, f.Close())
}

// limitedBench returns a bench whose attempts have a parent group with a memory limit.
func limitedBench(t *testing.T, memory int64) *bench {
	o := testOptions(t, filepath.Join(t.TempDir(), "attempts"))
	o.Parent = cgroup.Parent{Name: cgroup.ParentName(o.AttemptsDir), Memory: memory}
	return openBench(t, o)
}

func needControllers(t *testing.T) {
	t.Helper()
	if s := cgroup.Detect(os.Getpid()); !s.CPU || !s.Memory {
		needs.Missing(t, "this test requires the CPU and memory controllers: %s", s.Advice)
	}
}

func (b *bench) consumer(token string, limits cgroup.Limits, steps ...string) Job {
	j := b.job(token, append([]string{os.Args[0], "play", "consume"}, steps...)...)
	j.Resources = limits
	return j
}

// groups returns the cgroup directories of a running attempt.
func (b *bench) groups(token string) cgroup.Paths {
	b.t.Helper()
	paths, err := supervisor.ReadGroups(b.dir(token))
	if err != nil || len(paths) == 0 {
		b.t.Fatalf("groups of %s: %v, %v", token, paths, err)
	}
	return paths
}

func (b *bench) meter(token string) *cgroup.Meter {
	b.t.Helper()
	m, err := b.Meter(token)
	if err != nil {
		b.t.Fatal(err)
	}
	return m
}

func (b *bench) usage(m *cgroup.Meter) cgroup.Usage {
	b.t.Helper()
	u, err := m.Usage()
	if err != nil {
		b.t.Fatal(err)
	}
	return u
}

func (b *bench) revoke(token string) {
	b.t.Helper()
	if err := b.Revoke(b.t.Context(), token, "done"); err != nil {
		b.t.Fatal(err)
	}
	b.wait(token)
}

func TestMemoryLimits(t *testing.T) {
	needControllers(t)
	for _, c := range []struct {
		name        string
		own, parent int64
		step        string
		killed      bool
	}{
		{"over its own limit", 96 * mib, 0, "private=192", true},
		{"over the limit of all attempts", 0, 96 * mib, "shared=192", true},
		{"page cache", 96 * mib, 0, "cache=192", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.parent > 0 && hasSwap(t) {
				needs.Missing(t, "swap extends the limit of all attempts")
			}
			b := limitedBench(t, c.parent)
			j := b.consumer("1-1", cgroup.Limits{Memory: c.own}, c.step, "exit")
			// The kernel must choose the job, and not a supervisor in the same parent.
			j.Argv = append([]string{"sh", "-c", `echo 1000 >/proc/self/oom_score_adj; exec "$@"`, "sh"}, j.Argv...)
			b.start(j)
			if e := b.wait("1-1"); (e.OOMKills > 0) != c.killed || (e.Code != 0) != c.killed || e.HostOOMKills != 0 {
				t.Errorf("got %+v, output %q", e, b.log("1-1"))
			}
		})
	}
}

func hasSwap(t *testing.T) bool {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		t.Fatal(err)
	}
	return info.Totalswap > 0
}

// A meter needs nothing from the node that started the attempt.
func TestMeterAfterRestart(t *testing.T) {
	for name, open := range map[string]func(*testing.T) *bench{
		"best mode": func(t *testing.T) *bench { return limitedBench(t, 0) },
		"polling":   func(t *testing.T) *bench { return newBench(t) },
		"no cgroup": func(t *testing.T) *bench { b := newBench(t); b.withoutCgroup = true; return b },
	} {
		t.Run(name, func(t *testing.T) {
			old := open(t)
			// The first process has exited by the time of the measurement.
			j := old.job("1-1", "sh", "-c",
				`"$0" play consume spin=100 write=2 exit; "$0" play consume private=128 shared=32 cache=128; exit`, os.Args[0])
			old.start(j)
			old.untilLog("1-1", "ready")
			b, _ := old.again(func(o *Options) { o.Parent = old.opts.Parent })
			m := b.meter("1-1")
			if want := b.opts.Parent.Name != "" && cgroup.Detect(os.Getpid()).Memory; m.Accounted() != want {
				t.Errorf("Accounted() = %t, want %t", m.Accounted(), want)
			}
			// The kernel updates a group's counters in batches, and /proc rounds times down.
			u := b.usage(m)
			if u.Total < 150*mib || u.Total >= 280*mib || u.Shared < 24*mib || u.Shared > 40*mib || u.CPU < 80*time.Millisecond {
				t.Errorf("got %+v, want 160 MiB without the page cache, 32 MiB of it shared, and 100 ms", u)
			}
			var fs unix.Statfs_t
			if err := unix.Statfs(j.Dir, &fs); err != nil || (fs.Type == unix.EXT4_SUPER_MAGIC && u.Written < 2*mib) {
				t.Errorf("%d bytes written, want 2 MiB (%v)", u.Written, err)
			}
			if pids := m.Processes(); len(pids) != 2 || !slices.Contains(pids, b.life("1-1").Job.PID) {
				t.Errorf("processes %v, want the shell and its child", pids)
			}
			b.revoke("1-1")
			if _, err := m.Usage(); !errors.Is(err, cgroup.ErrEnded) {
				t.Errorf("after the end: %v", err)
			}
		})
	}
}

func TestGroupsAreRemoved(t *testing.T) {
	needControllers(t)
	b := limitedBench(t, 0)
	for _, token := range []string{"1-1", "1-2"} {
		b.start(b.job(token, "sh", "-c", "sleep 1000 & echo ready; wait"))
		b.untilLog(token, "ready")
	}
	first, second := b.groups("1-1"), b.groups("1-2")
	for key, dir := range first {
		data, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
		life := b.life("1-1")
		pids := strings.Fields(string(data))
		if err != nil || len(pids) != 2 || !slices.Contains(pids, strconv.Itoa(life.Job.PID)) {
			t.Errorf("hierarchy %q has %v (%v), want the job's two processes without the supervisor", key, pids, err)
		}
	}
	b.revoke("1-1")
	// The node cleans up after a supervisor that could not.
	if err := supervisor.SignalSupervisor(b.life("1-2"), unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	b.wait("1-2")
	if err := b.Forget(t.Context(), "1-2"); err != nil {
		t.Fatal(err)
	}
	for key := range first {
		gone := []string{first[key], second[key], filepath.Join(b.dir("1-2"), supervisor.GroupsFile)}
		if parent := filepath.Dir(first[key]); filepath.Base(parent) == b.opts.Parent.Name {
			gone = append(gone, parent)
		}
		for _, dir := range gone {
			if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%s is left behind: %v", dir, err)
			}
		}
	}
}

func TestRecoverPrunesGroups(t *testing.T) {
	needControllers(t)
	b := limitedBench(t, 0)
	b.start(b.job("1-1", "sleep", "1000"))
	live := b.groups("1-1")
	var stale []string
	for _, dir := range live {
		// systemd removes the groups in a scope itself.
		if parent := filepath.Dir(dir); filepath.Base(parent) == b.opts.Parent.Name {
			stale = append(stale, filepath.Join(parent, supervisor.GroupName("1-2", "deleted")))
		}
	}
	for _, dir := range stale {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	n, _ := b.again(func(o *Options) { o.Parent = b.opts.Parent })
	for _, dir := range stale {
		if err := os.Remove(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is left behind: %v", dir, err)
		}
	}
	if m := n.meter("1-1"); !m.Accounted() || len(m.Processes()) != 1 {
		t.Errorf("the running attempt has lost its groups %v", live)
	}
}
