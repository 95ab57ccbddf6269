//go:build integration

package executor

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// The daemon is protected from the kernel's OOM killer. If a job inherited that protection, the
// kernel would kill everything else instead.
func TestJobIsNotProtectedFromOOM(t *testing.T) {
	const file = "/proc/self/oom_score_adj"
	old, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("-123"), 0); err != nil {
		t.Fatalf("needs the right to be protected: %v", err)
	}
	t.Cleanup(func() { os.WriteFile(file, old, 0) })
	b := newBench(t)
	b.start(b.job("1-1", "sh", "-c", "cat "+file+"; sleep 1000"))
	b.untilLog("1-1", "\n")
	if got := b.log("1-1"); got != "0\n" {
		t.Errorf("the job's score is %q", got)
	}
	got, err := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", b.life("1-1").Supervisor.PID))
	if err != nil || string(got) != "-123\n" {
		t.Errorf("its supervisor's score is %q, %v", got, err)
	}
}

// If the kernel accounts memory for the job's own cgroup, its OOM count is authoritative.
func TestKilledForMemory(t *testing.T) {
	b := newBench(t)
	file := filepath.Join(t.TempDir(), "go")
	b.start(b.job("1-1", "sh", "-c", `while [ ! -e "$0" ]; do sleep 0.02; done; python3 -c 'x = bytearray(1 << 30)' || exit 5`, file))
	limit := filepath.Join(b.life("1-1").Cgroup, "memory.max")
	if b.life("1-1").Cgroup == "" {
		t.Fatal("the job has no cgroup of its own here")
	}
	if err := os.WriteFile(limit, []byte("67108864"), 0); err != nil {
		t.Fatalf("the memory controller of cgroup v2 cannot be used here: %v", err)
	}
	// Not every kernel has swap accounting.
	_ = os.WriteFile(filepath.Join(filepath.Dir(limit), "memory.swap.max"), []byte("0"), 0)
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if e := b.wait("1-1"); e.OOMKills == 0 || e.Code != 5 {
		t.Errorf("got %+v", e)
	}
}
