//go:build full

package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// torchrun is the launcher command with the flags that Debian's PyTorch 1.13 needs on Python 3.11,
// where its defaults crash it.
var torchrun = []string{"torchrun", "-r", "9:1", "-t", "9:1"}

// The documented multi-GPU and multi-machine setups train one model: the ranks find each other
// regardless of host names, and two runs on one machine do not interfere.
func TestRanksTrainOneModel(t *testing.T) {
	needs.Machine(t)
	if !isolated(t) {
		return
	}
	needs.Python(t, "torch")
	h, hosts := newHosts(t, 2)
	first, second := hosts[0], hosts[1]
	first.start(nil, "up")
	h.eventually(30*time.Second, "the first leads", func() bool { return first.cluster().Leader != nil })
	second.start([]string{"CVLAB_JOIN_TOKEN=" + strings.TrimSpace(first.must("token", "create", "--join"))}, "join", first.Host.Addr())
	h.eventually(30*time.Second, "the second has joined", func() bool { return len(first.cluster().Nodes) == 2 && second.cluster().Leader != nil })
	// In its own place, the script would bring the whole repository into every run.
	script := filepath.Join(t.TempDir(), "ranks.py")
	err := fsutil.CopyFile("testdata/ranks.py", script, 0o644, nil)
	if err != nil {
		t.Fatal(err)
	}
	run := func(t *testing.T, words ...string) string {
		t.Helper()
		out, err := first.try(append([]string{"run"}, words...)...)
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return out
	}

	t.Run("torchrun on two machines with two GPUs each", func(t *testing.T) {
		out := run(t, append(append([]string{"--machines", "2", "--gpus", "2", "--follow", "--"}, torchrun...), script)...)
		if !strings.Contains(out, "world size 4, 1 model") {
			t.Errorf("it says:\n%s", out)
		}
	})
	t.Run("a script on two machines with one GPU each", func(t *testing.T) {
		out := run(t, "--machines", "2", "--gpus", "1", "--follow", "--", "/usr/bin/python3", script)
		if !strings.Contains(out, "world size 2, 1 model") {
			t.Errorf("it says:\n%s", out)
		}
	})
	t.Run("torchrun twice on one machine", func(t *testing.T) {
		words := append(append([]string{"--gpus", "1", "--device", first.Name, "--key", "a", "--"}, torchrun...), "--nproc_per_node", "2", script)
		var other api.Added
		if err := json.Unmarshal([]byte(run(t, append([]string{"--json"}, words...)...)), &other); err != nil {
			t.Fatal(err)
		}
		words[5] = "b"
		out := run(t, append([]string{"--follow"}, words...)...)
		otherOut, err := first.try("logs", "--follow", word(other.Experiments[0].ID))
		if err != nil {
			t.Fatalf("%v\n%s", err, otherOut)
		}
		for _, out := range []string{out, otherOut} {
			if !strings.Contains(out, "world size 2, 1 model") {
				t.Errorf("it says:\n%s", out)
			}
		}
	})
	t.Run("doctor finds the firewall that would keep them apart", func(t *testing.T) {
		if out, err := first.try("doctor"); strings.Contains(out, "--machines") {
			t.Errorf("all is open, and it says (%v):\n%s", err, out)
		}
		second.closeFirewall("tcp dport 8000-8002", "udp dport 8002")
		defer second.openFirewall()
		out, err := first.try("doctor")
		if err == nil || !strings.Contains(out, "cannot reach m2 at 20000-60999/tcp: multi-machine runs cannot span both machines") || !strings.Contains(out, strings.TrimSuffix(first.Host.Addr(), "1")+"0/24") {
			t.Errorf("%v:\n%s", err, out)
		}
	})
}
