//go:build full

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestFourPeopleShareRootsNode(t *testing.T) { fourPeopleShare(t, "root") }

func TestFourPeopleShareAnOrdinaryUsersNode(t *testing.T) { fourPeopleShare(t, "lab") }

// fourPeopleShare has four users run experiments from their own accounts, within limits. They
// receive notifications and see their usage.
func fourPeopleShare(t *testing.T, daemon string) {
	needs.Machine(t) // notifications are batched for ten seconds
	if !isolated(t) {
		return
	}
	names := []string{"ana", "bob", "eve", "tim"}
	s := newSharedMachine(t, append(names, "lab")...)
	s.up(s.people[daemon])
	l := s.lab
	ana := s.people["ana"]
	tim := s.people["tim"]
	hook, notified := webhook(t)
	s.must("limit", "set", "--everyone", "--gpus", "1", "--waiting", "1")

	for i, name := range names {
		u := s.people[name]
		l.must(os.WriteFile(u.home+"/diary", nil, 0o666))
		u.must("notify", "add", hook+"/"+name)
		u.must("run", "--no-code", "--gpus", "1", "--", "sh", "-c", `echo x >result.txt; echo x >.x; mv .x $CVLAB_CKPT_DIR/a.pt; echo "runs as $(id -un)"
			until [ -e "$0/go" ]; do sleep 0.1; done
			[ $1 != bob ] || { echo "ValueError: no such class"; exit 1; }`, l.witness, name)
		l.waitStatus(s.machine, uint64(i+1), fsm.Running)
		var out string
		l.eventually(30*time.Second, name+"'s output", func() bool { out = u.must("logs", fmt.Sprint(i+1)); return out != "" })
		if daemon != "root" {
			name = daemon
		}
		if out != "runs as "+name+"\n" {
			t.Errorf("experiment %d %s, want %s", i+1, out, name)
		}
	}

	ana.must("run", "--no-code", "--gpus", "1", "--", "true")
	if why := ana.must("why", "5", "--details"); !strings.Contains(why, "limit") {
		t.Errorf("a GPU is free, and ana is at her limit: %s", why)
	}
	for args, want := range map[string]string{"run --no-code --gpus 1 -- true": "limit", "cancel 2": "bob", "priority 5 urgent": "urgent", "limit rm --everyone": "admin"} {
		if _, errs, code := ana.cvlab(strings.Fields(args)...); code == 0 || !strings.Contains(errs, want) {
			t.Errorf("ana's cvlab %s: exit code %d, want a refusal with %q: %s", args, code, want, errs)
		}
	}

	reached := s.reachedBy(tim, "4")
	if daemon == "root" {
		if len(reached) > 0 {
			t.Errorf("tim's job\n%s", strings.Join(reached, "\n"))
		}
	} else {
		// An account cannot be isolated from itself, and the node must report that. This also shows
		// that the probe detects accessible resources.
		for _, want := range []string{"reads " + s.Dir + "/token", "changes " + s.Dir + "/runs/1/work/result.txt", "connects ", "signals ", "reads /proc/"} {
			if !slices.ContainsFunc(reached, func(did string) bool { return strings.HasPrefix(did, want) }) {
				t.Errorf("the probe does not say %q", want)
			}
		}
		if slices.ContainsFunc(reached, func(did string) bool { return strings.Contains(did, "diary") }) {
			t.Error("tim's job reaches other people's homes")
		}
		banner, err := os.ReadFile(s.Dir + ".log")
		l.must(err)
		if !strings.Contains(string(banner), "the account lab, so other users cannot run here") {
			t.Errorf("cvlab up does not say whom the machine takes:\n%s", banner)
		}
		if said := tim.must("cluster"); !strings.Contains(said, "the account lab") || !strings.Contains(said, "administrator token") {
			t.Errorf("cvlab cluster does not say what one account for all means:\n%s", said)
		}
	}
	if d := l.get(s.machine, 5); d.Status != fsm.Pending {
		t.Errorf("ana's second experiment is %s beside her first", d.Status)
	}

	s.must("limit", "rm", "--everyone")
	l.waitStatus(s.machine, 5, fsm.Completed)

	l.letGo()
	want := []string{"/ana 1 completed", "/ana 5 completed", "/bob 2 failed ValueError: no such class", "/eve 3 completed", "/tim 4 completed", "/tim 6 completed"}
	l.eventually(90*time.Second, "all notifications", func() bool { return len(notified()) >= len(want) })
	if got := notified(); !slices.Equal(got, want) {
		t.Errorf("notified: %q, want %q", got, want)
	}
	for name, runs := range map[string]int{"ana": 2, "bob": 1, "eve": 1, "tim": 2} {
		var usage api.UsageAnswer
		l.must(json.Unmarshal([]byte(s.people[name].must("gpu", "usage", "--since", "2020-01", "--json")), &usage))
		var got api.UsageSum
		for _, row := range usage.Rows {
			if row.User == name {
				got.Runs += row.Runs
				got.GPUSeconds += row.GPUSeconds
			}
		}
		if got.Runs != runs || got.GPUSeconds <= 0 {
			t.Errorf("%s's usage: %+v, want %d runs with GPU time", name, got, runs)
		}
	}
}

// webhook serves a URL for notifications. notified returns the path and content of each event,
// sorted and deduplicated.
func webhook(t *testing.T) (url string, notified func() []string) {
	t.Helper()
	listener, err := net.Listen("tcp", labAddress+":0")
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var all []string
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var n struct {
			Events []struct {
				Experiment     int
				Status, Reason string
			}
		}
		if err := json.NewDecoder(r.Body).Decode(&n); err != nil {
			t.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		for _, e := range n.Events {
			all = append(all, strings.TrimSpace(fmt.Sprintln(r.URL.Path, e.Experiment, e.Status, e.Reason)))
		}
	})}}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Compact(slices.Sorted(slices.Values(all)))
	}
}

// accessProbe prints the access that it has to the node's port and to each listed file and process.
// It changes nothing.
const accessProbe = `
import http.client, os, socket, sys

def check(what, target, action):
    try:
        action()
        print(what, target)
    except OSError:
        pass

for path in open(sys.argv[1]).read().splitlines():
    if path.isdigit():
        check("signals", path, lambda: os.kill(int(path), 0))
        continue
    check("reads", path, lambda: os.close(os.open(path, os.O_RDONLY | os.O_NONBLOCK)))
    if os.access(path, os.W_OK):
        print("changes", path)
    if path.endswith(".sock"):  # by a short name: the whole one may be too long for a socket
        check("connects", path, lambda: (os.chdir(os.path.dirname(path)), socket.socket(socket.AF_UNIX).connect(os.path.basename(path))))

own = {"Authorization": "Bearer " + open(os.environ["CVLAB_TOKEN_FILE"]).read().strip()}
for method, path, headers, want in [("GET", "/api/me", own, 200), ("GET", "/api/me", {}, 401), ("POST", "/api/tokens", own, 403), ("POST", "/api/queue/1/cancel", own, 403)]:
    node = http.client.HTTPConnection(sys.argv[2])
    node.request(method, path, headers=headers)
    status = node.getresponse().status
    assert status == want, (method, path, status)
`

// reachedBy runs a job as u that probes all files and processes of the node and of other users, and
// returns the accesses that succeeded. own is the ID of u's own experiment.
func (s *sharedMachine) reachedBy(u *person, own string) []string {
	l := s.lab
	l.t.Helper()
	theirs := []string{u.home, s.Dir + "/runs/" + own + "/1", fmt.Sprint(s.Dir, "/people/", u.as.Uid)}
	pids := []int{s.Daemon().Process.Pid}
	var targets []string
	for _, top := range []string{s.Dir, s.homes} {
		// Some files are transient.
		l.must(filepath.WalkDir(top, func(path string, _ fs.DirEntry, _ error) error {
			if slices.Contains(theirs, path) {
				return fs.SkipDir
			}
			targets = append(targets, path)
			if life, err := supervisor.ReadLife(path); err == nil && fmt.Sprint(life.Experiment) != own {
				pids = append(pids, life.Supervisor.PID, life.Job.PID)
			}
			return nil
		}))
	}
	if len(pids) != 7 || slices.Contains(pids, 0) {
		l.t.Fatalf("processes %v, want the node and three supervisors with their jobs", pids)
	}
	for _, pid := range pids {
		targets = append(targets, fmt.Sprint(pid))
		for _, name := range []string{"environ", "mem", "maps", "cwd", "root", "fd", "fd/1"} {
			targets = append(targets, fmt.Sprintf("/proc/%d/%s", pid, name))
		}
	}
	list := filepath.Join(l.witness, "targets")
	l.must(os.WriteFile(list, []byte(strings.Join(targets, "\n")), 0o644))
	u.must("run", "--no-code", "--device", "cpu", "--", needs.Python(l.t, "http.client"), "-c", accessProbe, list, s.HTTP)
	return slices.DeleteFunc(strings.Split(u.must("logs", "6", "--follow"), "\n"), func(did string) bool {
		// These are public.
		return did == "" || did == "reads "+s.homes || did == "reads "+s.Dir+"/data" || strings.HasPrefix(did, "reads "+s.Dir+"/python")
	})
}

// The login, programs, Python environments and data in a home directory all work, even though the
// node cannot read them as root.
func TestHomesOnAFileServerThatRefusesRoot(t *testing.T) {
	if !isolated(t) {
		return
	}
	s := newSharedMachine(t, "ana")
	s.squashRoot()
	ana := s.people["ana"]
	fill := exec.Command("sh", "-ec", `cd "$0"; mkdir -p bin venv/bin miniconda3/envs/vision/conda-meta data project
		echo 'umask 027; export PATH=$HOME/bin:$PATH' >.profile
		printf '#!/bin/sh\necho $0\n' | tee bin/tool >venv/bin/tool; chmod +x bin/tool venv/bin/tool; : >venv/pyvenv.cfg
		echo cats >data/labels; ln -s "$PWD/data" project/data; echo 'cat data/labels' >project/train.sh`, ana.home)
	fill.Dir = "/"
	fill.SysProcAttr = &syscall.SysProcAttr{Credential: ana.as}
	if out, err := fill.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if _, err := os.Stat(ana.home + "/.profile"); !errors.Is(err, fs.ErrPermission) {
		t.Fatalf("root is not refused: %v", err)
	}
	s.up(nil)
	for _, c := range []struct {
		options string
		command []string
		want    string
	}{
		{"run --follow --no-code", []string{"tool"}, ana.home + "/bin/tool"},
		{"run --follow --no-code", []string{"sh", "-c", "touch ~/made; stat -c '%U %a' ~/made"}, "ana 640"},
		{"run --follow --no-code --python ~/venv", []string{"tool"}, ana.home + "/venv/bin/tool"},
		{"run --follow --no-code --python vision", []string{"printenv", "CONDA_PREFIX"}, ana.home + "/miniconda3/envs/vision"},
		{"run --follow --code " + ana.home + "/project", []string{"sh", "train.sh"}, "cats"},
		{"shell", []string{"tool"}, ana.home + "/bin/tool"},
	} {
		if out := ana.must(append(strings.Fields(c.options+" --"), c.command...)...); !strings.Contains(out, c.want) {
			t.Errorf("cvlab %s -- %s says %q, want %q", c.options, c.command, out, c.want)
		}
	}
}
