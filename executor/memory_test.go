//go:build integration

package executor

import (
	"fmt"
	"os"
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
	t.Cleanup(func() {
		if err := os.WriteFile(file, old, 0); err != nil {
			t.Error(err)
		}
	})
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
