//go:build full

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// A member's script on another machine that uses plain HTTP is told which lines to add. They work
// there as they are, without an administrator.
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
	made, err := node.try("token", "create", "--user", "ana", "--json")
	h.must(err)
	var ana api.NewToken
	h.must(json.Unmarshal([]byte(made), &ana))
	bin := t.TempDir()
	if err := os.Symlink(testProgram.path, filepath.Join(bin, "cvlab")); err != nil {
		t.Fatal(err)
	}
	argv := laptop.Host.Wrap(python, "-c", `
import json, subprocess, sys
import requests

def shell(line):
    return subprocess.run(["sh", "-c", line], check=True, stdout=subprocess.PIPE, text=True).stdout

shell(sys.argv[2])
server = "http://" + sys.argv[1] + ":8000"
data = {"config": "\nproject: urgent\nmodel: resnet18(num_classes=10)\n    ", "priority": "high", "device": "any"}
told = requests.post(server + "/api/queue/add", json=data).json()
for line in told["setup"]:
    shell(line)
exec("\n".join(told["python"]))
print("added {id} as {user}".format(**response.json()["experiments"][0]))
for call in ("curl -s %s/api/devices/heartbeat", "curl -s -X POST %s/api/projects/reindex"):
    print(shell(json.loads(shell(call % server))["curl"] + " -fsS"))
`, node.Host.Addr(), "CVLAB_TOKEN="+ana.Token+" "+ana.Login)
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + bin}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "added 1 as ana\n") {
		t.Errorf("%v\n%s", err, out)
	}
}
