//go:build full

package programs

import (
	"os/exec"
	"testing"
)

func TestExitStatuses(t *testing.T) {
	for _, source := range []string{"pidfds", "events", "none"} {
		t.Run(source, func(t *testing.T) {
			e := newExits()
			defer e.close()
			e.hasPidfds = e.hasPidfds && source == "pidfds"
			if source != "events" {
				e.subscribe.Do(func() {})
			}
			for script, want := range map[string][2]int{"exit 0": {0, 0}, "exit 3": {3, 0}, "kill -9 $$": {137, 9}} {
				cmd := exec.Command("sh", "-c", "read line; "+script)
				input, _ := cmd.StdinPipe()
				if err := cmd.Start(); err != nil {
					t.Fatal(err)
				}
				x := e.watch(cmd.Process.Pid)
				input.Close()
				_ = cmd.Wait()
				code, signal := x.wait()
				x.stop()
				if source == "none" {
					want = [2]int{Unknown, 0}
				} else if x.status == nil {
					t.Skip("the kernel does not offer them here")
				}
				if got := [2]int{code, signal}; got != want {
					t.Errorf("%s: got %v, want %v", script, got, want)
				}
			}
		})
	}
}
