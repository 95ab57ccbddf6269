//go:build full

package prepare

import (
	"bufio"
	"errors"
	"maps"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// attemptOn returns a command that runs a shell script in dir, as a new attempt on the given GPUs.
// Their UUIDs are GPU-aaaa and GPU-bbbb.
func attemptOn(t *testing.T, gpus, dir, script string, extra map[string]string) *exec.Cmd {
	t.Helper()
	given := strings.Fields(strings.ReplaceAll(gpus, ",", " "))
	job, err := barePreparer(t, Kit{}).job(t.Context(), order(fsm.Spec{Command: []string{"true"}}, given...), nil)
	must(t, err)
	env := hook.EnvMap(job.Env)
	env["CVLAB_GPU_UUIDS"] = "GPU-aaaa,GPU-bbbb"
	env["CVLAB_SHELL_DIR"] = t.TempDir()
	maps.Copy(env, extra)
	c := exec.CommandContext(t.Context(), "sh", "-ec", script)
	c.Env = hook.EnvList(env)
	c.Dir = dir
	return c
}

func output(t *testing.T, c *exec.Cmd) string {
	t.Helper()
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

func TestSelectionsBecomePositionsAmongTheRunsGPUs(t *testing.T) {
	t.Parallel()
	python := needs.Python(t, "sys")
	for gpus, cases := range map[string]map[string]string{
		"5":   {"0": "5", "3": "5", "0,1": "5", "5": "5", "": "", "-1": "-1", "cpu": "cpu", "0gpu": "5", "+00": "5"},
		"4,6": {"0": "4", "1": "6", "1,0": "6,4", " 0, 1,": "4,6", "6": "6", "6,4": "6,4", "0,2": "4,6", "0,1,2,3": "4,6", "1,-1,0": "6", "4,-1,0": "4,-1,0"},
		// Workers that select 0 and 1 must not end up on the same GPU.
		"1,2":               {"0,1": "1,2", "1,0": "2,1", "0": "2", "1": "1", "2": "2"},
		"1,2,3,4":           {"0,1": "4,1", "2,3": "2,3", "4,5,6,7": "1,2,3,4"},
		"2,3":               {"GPU-bb": "GPU-bb", "GPU-cccc": "2", "GPU-cccc,GPU-dddd": "2,3"},
		"GPU-aaaa,GPU-bbbb": {"1": "GPU-bbbb", "0,1": "GPU-aaaa,GPU-bbbb", "gpu-bbbb": "GPU-bbbb"},
		"MIG-eeee":          {"0": "MIG-eeee", "MIG-ffff": "MIG-eeee", "MIG-eeee": "MIG-eeee"},
		"":                  {"0": "", "0,1": "", "-1": "-1"},
	} {
		dir := t.TempDir()
		program := "import os\nname = 'CUDA_VISIBLE_DEVICES'\n"
		for set, want := range cases {
			for _, value := range []string{set, want} { // a result is not translated again
				program += "os.environ[name] = " + strconv.Quote(value) + "\nassert os.environ[name] == " + strconv.Quote(want) + ", os.environ[name]\n"
			}
		}
		write(t, filepath.Join(dir, "cases.py"), program)
		if out := output(t, attemptOn(t, gpus, dir, python+" cases.py", nil)); strings.Count(out, "cvlab: the program set") != 1 {
			t.Errorf("on %q, want one note:\n%s", gpus, out)
		}
	}
}

func TestEveryWayToSelectGPUsIsTranslated(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	python := needs.Python(t, "sys")
	write(t, filepath.Join(dir, "show.py"), "import os\nprint(*(os.getenv(n + '_VISIBLE_DEVICES') for n in ('CUDA', 'HIP')))\n")
	write(t, filepath.Join(dir, "ways.py"), `
import ctypes, os, subprocess
name, getenv = "CUDA_VISIBLE_DEVICES", ctypes.CDLL(None).getenv
getenv.restype = ctypes.c_char_p

def cuda_sees(want):
    assert getenv(name.encode()) == want, getenv(name.encode())

def child_sees(want, env):
    assert subprocess.check_output(["/bin/sh", "-c", "echo $" + name], env=env).strip() == want

os.environ.update({name: "1"}); cuda_sees(b"6")
os.environb[name.encode()] = b"0"; cuda_sees(b"4")
del os.environ[name]; cuda_sees(b"4,6")
child_sees(b"4,6", os.environ)
os.environ.setdefault(name, "1"); cuda_sees(b"6")
os.putenv(name, "0"); cuda_sees(b"4")
os.unsetenv(name); cuda_sees(b"4,6")
mine = {name: "1"}
child_sees(b"6", mine)
assert mine == {name: "1"}
child_sees(b"4", {name.encode(): b"0"})
os.environ.clear(); cuda_sees(b"4,6")
`)
	script := strings.ReplaceAll(`CUDA_VISIBLE_DEVICES=1 python show.py
python ways.py
export CUDA_VISIBLE_DEVICES=0; python -c 'import os; os.system("python show.py")'
CVLAB_HOOKS=off python show.py
unset CUDA_VISIBLE_DEVICES; python show.py`, "python", python)
	const want = "cvlab: the program set CUDA_VISIBLE_DEVICES=1, but this run was assigned 4,6; taking the numbers as positions among those, it uses 6\n" +
		"6 None\n4 None\n0 None\n4,6 None\n"
	if out := output(t, attemptOn(t, "4,6", dir, script, nil)); out != want {
		t.Errorf("got:\n%swant:\n%s", out, want)
	}

	// On AMD GPUs, HIP's variable takes precedence, so it must follow.
	script = strings.ReplaceAll(`CUDA_VISIBLE_DEVICES=1 python show.py
HIP_VISIBLE_DEVICES=0 python show.py
python -c 'import os; os.environ["CUDA_VISIBLE_DEVICES"] = ""; import show'`, "python", python)
	if out := output(t, attemptOn(t, "4,6", dir, script, map[string]string{hook.HipDevices: "4,6"})); !strings.HasSuffix(out, "\n6 6\n4,6 4\n -1\n") {
		t.Errorf("on AMD GPUs:\n%s", out)
	}
	if out := output(t, attemptOn(t, "", dir, script, map[string]string{hook.HipDevices: "-1"})); !strings.HasSuffix(out, "--gpus 1\n-1 -1\n -1\n -1\n") {
		t.Errorf("in a CPU slot beside AMD GPUs:\n%s", out)
	}
}

// unusedPort returns a free port that the kernel assigns to no other socket while a program starts.
func unusedPort(t *testing.T) string {
	t.Helper()
	addr, err := processes.FreeAddress()
	must(t, err)
	_, port, err := net.SplitHostPort(addr)
	must(t, err)
	return port
}

// The simulated store does not listen, like one whose rank 0 is still starting.
func TestRunsThatNameOnePortGetDifferentOnes(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	python := needs.Python(t, "sys")
	write(t, filepath.Join(dir, "torch/__init__.py"), "")
	write(t, filepath.Join(dir, "torch/distributed/__init__.py"), "class TCPStore:\n    def __init__(self, host_name, port):\n        self.port = port\n")
	write(t, filepath.Join(dir, "torch/distributed/rendezvous.py"), "from . import TCPStore\ndef meet(host, port):\n    return TCPStore(host, port).port\n")
	write(t, filepath.Join(dir, "rank.py"), `
import subprocess, sys
from torch.distributed import TCPStore
from torch.distributed.rendezvous import meet
port = int(sys.argv[1])
used = meet("127.0.0.1", port)
assert TCPStore(host_name="localhost", port=port).port == used
if len(sys.argv) == 2:
    for given in (port, used):  # other ranks agree, also if they are told the replacement
        assert int(subprocess.check_output([sys.executable, "rank.py", str(given), "child"], stdin=subprocess.DEVNULL)) == used
print(used, flush=True)
sys.stdin.read()
`)
	port := unusedPort(t)
	var ports []*bufio.Reader
	for range 2 {
		c := attemptOn(t, "", dir, python+" rank.py "+port, nil)
		hold, err := c.StdinPipe()
		must(t, err)
		out, err := c.StdoutPipe()
		must(t, err)
		c.Stderr = t.Output()
		must(t, c.Start())
		defer func() { must(t, errors.Join(hold.Close(), c.Wait())) }()
		ports = append(ports, bufio.NewReader(out))
	}
	first, _ := ports[0].ReadString('\n') // empty after a failure
	second, _ := ports[1].ReadString('\n')
	if first == "" || second == "" || first == second {
		t.Errorf("the runs meet at %q and %q", first, second)
	}

	// A process outside cvlab listens on the port.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	port = strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
	if out := output(t, attemptOn(t, "", dir, python+" rank.py "+port, nil)); strings.Count(out, "port "+port+" is in use") != 1 || strings.HasSuffix(out, "\n"+port+"\n") {
		t.Errorf("with a port in use:\n%s", out)
	}
	for name, script := range map[string]string{
		"several machines":     "NNODES=2 " + python + " rank.py " + port,
		"a store of one's own": python + " -c 'from torch.distributed import TCPStore; print(TCPStore(\"localhost\", " + port + ").port)'",
	} {
		if out := output(t, attemptOn(t, "", dir, script, nil)); out != port+"\n" {
			t.Errorf("%s must keep port %s:\n%s", name, port, out)
		}
	}
}
