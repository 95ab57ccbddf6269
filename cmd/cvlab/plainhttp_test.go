package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// A script on another machine that uses plain HTTP is told which lines to add, and they work.
func TestInstructionsForPlainHTTPWork(t *testing.T) {
	needs.Machine(t)
	if !isolated(t) {
		return
	}
	python := needs.Python(t, "requests")
	needs.Program(t, "curl", "curl")
	h, hosts := newHosts(t, 2)
	node, laptop := hosts[0], hosts[1]
	node.start(nil, "up")
	h.eventually(30*time.Second, "the node leads", func() bool { return node.cluster().Leader != nil })
	bin := t.TempDir()
	if err := os.Symlink(testProgram.path, filepath.Join(bin, "cvlab")); err != nil {
		t.Fatal(err)
	}
	argv := laptop.Host.Wrap(python, "-c", `
import json, subprocess, sys
import requests

def shell(line, *prefix):
    return subprocess.run([*prefix, "sh", "-c", line], check=True, stdout=subprocess.PIPE, text=True).stdout

server = "http://" + sys.argv[1] + ":8000"
data = {"config": "\nproject: urgent\nmodel: resnet18(num_classes=10)\n    ", "priority": "high", "device": "any"}
told = requests.post(server + "/api/queue/add", json=data).json()
for line in told["setup"]:
    shell(line, *sys.argv[2:])
exec("\n".join(told["python"]))
print("added", response.json()["experiments"][0]["id"])
for call in ("curl -s %s/api/devices/heartbeat", "curl -s -X POST %s/api/projects/reindex"):
    print(shell(json.loads(shell(call % server))["curl"] + " -fsS"))
`, node.Host.Addr())
	cmd := exec.CommandContext(t.Context(), argv[0], append(argv[1:], node.Host.Wrap()...)...)
	cmd.Dir, cmd.Env = t.TempDir(), []string{"CVLAB_DATA_DIR=" + node.Dir, "PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + bin}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "added 1\n") {
		t.Errorf("%v\n%s", err, out)
	}
}
