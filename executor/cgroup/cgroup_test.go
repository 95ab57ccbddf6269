//go:build full

package cgroup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/opencontainers/cgroups"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

func TestMain(m *testing.M) {
	cgroups.TestMode = true // accept ordinary files as those of a cgroup
	os.Exit(m.Run())
}

// write creates files below root. Every directory below cg becomes a cgroup.
func write(t *testing.T, root string, files map[string]string) {
	t.Helper()
	create := func(name, text string) {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range files {
		create(name, text)
		for dir := filepath.Dir(name); strings.HasPrefix(dir, "cg"); dir = filepath.Dir(dir) {
			create(dir+"/cgroup.procs", "")
		}
	}
}

func TestResolve(t *testing.T) {
	v2 := func(root string) proc.Mount {
		return proc.Mount{Type: "cgroup2", Root: root, Point: "/cg"}
	}
	v1 := func(controllers string) proc.Mount {
		return proc.Mount{Type: "cgroup", Root: "/", Point: "/" + controllers, Options: "rw," + controllers}
	}
	for name, c := range map[string]struct {
		member map[string]string
		mounts []proc.Mount
		want   Paths
	}{
		"unified":               {Paths{"": "/a.service"}, []proc.Mount{v2("/")}, Paths{"": "/cg/a.service"}},
		"part of the tree":      {Paths{"": "/docker/abc/sub"}, []proc.Mount{v2("/docker/abc")}, Paths{"": "/cg/sub"}},
		"another part":          {Paths{"": "/docker/abcdef"}, []proc.Mount{v2("/docker/abc")}, Paths{}},
		"outside the namespace": {Paths{"": "/../other"}, []proc.Mount{v2("/")}, Paths{}},
		"not mounted":           {Paths{"": "/"}, nil, Paths{}},
		"hybrid": {
			Paths{"": "/", "cpu": "/x", "cpuacct": "/x", "memory": "/y", "pids": "/z"},
			[]proc.Mount{v1("cpu,cpuacct"), v1("memory"), v1("pids"), v2("/")},
			Paths{"": "/cg", "cpu": "/cpu,cpuacct/x", "cpuacct": "/cpu,cpuacct/x", "memory": "/memory/y"},
		},
	} {
		if diff := cmp.Diff(c.want, resolve(c.member, c.mounts)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestDetect(t *testing.T) {
	const (
		stranger = 54321 // owns none of the fixture's files
		instance = "cg/user.slice/user-54321.slice/user@54321.service"
		service  = "cg/system.slice/cvlab.service"
	)
	self := os.Geteuid()
	for name, c := range map[string]struct {
		uid       int
		own       string
		v1        bool
		systemd   bool
		linger    bool
		delegated string // the controllers of the user's instance
		want      string
		advice    string
	}{
		"root's service":            {own: service, systemd: true, want: "cgroup v2 by systemd"},
		"user's service":            {uid: stranger, own: instance + "/app.slice/cvlab.service", systemd: true, delegated: "cpu memory", want: "cgroup v2 by systemd"},
		"account that lingers":      {uid: stranger, own: service, systemd: true, linger: true, delegated: "cpu memory", want: "cgroup v2 by systemd"},
		"account that is logged in": {uid: stranger, own: service, systemd: true, delegated: "cpu memory", want: "polling", advice: "enable-linger ana"},
		"systemd before 252":        {uid: stranger, own: service, systemd: true, linger: true, delegated: "memory pids", want: "cgroup v2 by systemd", advice: "delegate.conf"},
		"inside a Slurm job":        {own: "cg/slurmstepd.scope/job_1", systemd: true, want: "polling", advice: "cvlab install"},
		"root group":                {uid: self, own: "cg", want: "cgroup v2"},
		"vacated container":         {uid: self, own: "cg/box/" + nodeLeaf, want: "cgroup v2"},
		"shared container":          {uid: self, own: "cg/box", want: "polling", advice: "only process"},
		"v1":                        {uid: self, own: service, v1: true, systemd: true, want: "cgroup v1"},
		"v1 without root":           {uid: stranger, own: service, v1: true, systemd: true, want: "polling", advice: "needs root"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			files := map[string]string{
				"cg/cgroup.controllers": "cpu io memory", "cg/box/cgroup.controllers": "cpu memory",
				instance + "/cgroup.controllers": c.delegated,
			}
			if c.own != "cg" {
				files[c.own+"/cgroup.type"] = "domain"
			}
			if c.systemd {
				files["run/systemd/system"] = ""
				files["run/systemd/private"] = ""
				files["run/user/54321/systemd/private"] = ""
			}
			if c.linger {
				files["var/lib/systemd/linger/ana"] = ""
			}
			write(t, root, files)
			own := filepath.Join(root, c.own)
			h := host{root: root, uid: c.uid, user: "ana", own: Paths{Unified: own}}
			if c.v1 {
				h.own["cpu"], h.own["memory"] = own, own
			}
			s := h.detect()
			got := string(s.Mode)
			if s.Systemd() {
				got += " by systemd"
			}
			if got != c.want || !strings.Contains(s.Advice, c.advice) || (s.Advice == "") != (c.advice == "") {
				t.Errorf("got %s with advice %q, want %s with %q", got, s.Advice, c.want, c.advice)
			}
		})
	}
}

func TestBounds(t *testing.T) {
	root := t.TempDir()
	write(t, root, map[string]string{
		"cg2/a/memory.max": "1000\n", "cg2/a/memory.stat": "anon 10\nfile 500\nshmem 5\n", "cg2/a/cpu.max": "max 100000\n",
		"cg2/a/b/memory.max": "max\n", "cg2/a/b/cpu.max": "250000 100000\n",
		"cg1/memory.limit_in_bytes": "9223372036854771712\n", "cg1/cpu.cfs_quota_us": "-1\n", "cg1/cpu.cfs_period_us": "100000\n",
		"cg1/a/memory.limit_in_bytes": "2000\n", "cg1/a/memory.stat": "rss 1\ntotal_cache 900\ntotal_rss 20\ntotal_shmem 7\n",
		"cg1/a/cpu.cfs_quota_us": "50000\n", "cg1/a/cpu.cfs_period_us": "100000\n",
	})
	for _, c := range []struct {
		own  Paths
		want Bounds
	}{
		{Paths{Unified: root + "/cg2/a/b"}, Bounds{Memory: 1000, Used: 15, CPUs: 2.5}},
		{Paths{"memory": root + "/cg1/a", "cpu": root + "/cg1/a"}, Bounds{Memory: 2000, Used: 27, CPUs: 0.5}},
		{Paths{"memory": root + "/cg1", "cpu": root + "/cg1"}, Bounds{}},
	} {
		if got := boundsOf(c.own); got != c.want {
			t.Errorf("%v: got %+v, want %+v", c.own, got, c.want)
		}
	}
	// A parent's limit is not lowered below what its attempts use.
	for limit, want := range map[int64]int64{0: -1, 15: 0, 16: 16} {
		if got := parentLimit(Unified, root+"/cg2/a", limit); got != want {
			t.Errorf("parentLimit(%d) = %d, want %d", limit, got, want)
		}
	}
}

func TestWeights(t *testing.T) {
	for cpus, want := range map[float64][2]uint64{0: {512, 20}, 0.001: {2, 1}, 0.5: {256, 10}, 64: {32768, 1280}, 4096: {262144, 10000}} {
		l := Limits{CPUs: cpus}
		if got := [2]uint64{l.Shares(), l.weight()}; got != want {
			t.Errorf("%g cores: got %v, want %v", cpus, got, want)
		}
	}
}

func TestOpenIgnoresOtherGroups(t *testing.T) {
	root := t.TempDir()
	write(t, root, map[string]string{"cg/cvlab-1-mark/tasks": "", "plain/cvlab-1-mark/file": ""})
	for _, dir := range []string{"", "/", root + "/cg", root + "/plain/cvlab-1-mark"} {
		if g := Open("cvlab-1-mark", Paths{Unified: dir}); g != nil {
			t.Errorf("%q was taken for the attempt's group", dir)
		}
	}
	if Open("cvlab-1-mark", Paths{Unified: root + "/cg/cvlab-1-mark"}) == nil {
		t.Error("the attempt's own group was rejected")
	}
	if !isParent("/cg/"+ParentName("data")) || isParent("/cg/cvlab.service") || isParent("/cg/"+ParentName("data")+".slice") {
		t.Error("isParent must accept exactly the names from ParentName")
	}
}

func TestForkedMemoryIsCountedOnce(t *testing.T) {
	root := t.TempDir()
	process := func(pid, residentMiB, proportionalMiB int) {
		write(t, root, map[string]string{
			fmt.Sprint(pid, "/status"):       fmt.Sprintf("Name:\tpython\nRssAnon:\t%d kB\nRssFile:\t999999 kB\nRssShmem:\t0 kB\n", residentMiB<<10),
			fmt.Sprint(pid, "/smaps_rollup"): fmt.Sprintf("Pss: 9999999 kB\nPss_Anon: %d kB\nPss_Shmem: 0 kB\n", proportionalMiB<<10),
		})
	}
	var p proportional
	now := time.Unix(0, 0)
	expect := func(when string, wantMiB int64, pids ...int) {
		t.Helper()
		if got := p.measure(proc.Dir(root), pids, now).Total >> 20; got != wantMiB {
			t.Errorf("%s: %d MiB, want %d", when, got, wantMiB)
		}
	}
	process(1, 900, 900)
	process(9, 2, 1)
	expect("a trainer and its shell", 901, 1, 9)
	for pid := 1; pid <= 3; pid++ {
		process(pid, 900, 300)
	}
	expect("after two forks", 901, 1, 2, 3, 9)
	process(2, 910, 500) // 10 MiB allocated, and 190 MiB copied on write
	expect("between walks", 911, 1, 2, 3, 9)
	now = now.Add(24 * time.Hour)
	expect("at the next walk", 1101, 1, 2, 3, 9)
	process(3, 1900, 1300)
	expect("after a large allocation", 2101, 1, 2, 3, 9, 404)
}
