//go:build full

package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// One of three machines lacks a package that the kit needs and a dataset that another program
// needs. Sweeps still complete, users are told what is wrong with the machine, and it gets work
// again once it is repaired.
func TestABrokenMachineDoesNotEatTheQueue(t *testing.T) {
	needs.Machine(t)
	t.Parallel()
	needs.Program(t, "/usr/bin/python3", "python3")
	kits := t.TempDir()
	with := func(kit string) []string {
		dir := filepath.Join(kits, kit)
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "main.py"), []byte("import framework\nimport time\n\ntime.sleep(0.3)\n"), 0o644)); err != nil {
			t.Fatal(err)
		}
		return []string{"--kit-dir", dir, "--kit-command", "/usr/bin/python3 {kit}/main.py"}
	}
	whole := with("whole")
	install := func(kit string) {
		if err := os.WriteFile(filepath.Join(kits, kit, "framework.py"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	install("whole")
	l := newLab(t, 1, whole...)
	l.machine("m2", whole...).join(l.machines[0], l.joinToken(1, time.Hour))
	l.machine("m3", with("poor")...).join(l.machines[0], l.joinToken(1, time.Hour))
	l.waitVoters(3)
	first, poor := l.machines[0], l.machines[2]
	const missing = "cvlab-kit fails to start: ModuleNotFoundError: No module named 'framework'"
	l.eventually(30*time.Second, "the kits to be tried", func() bool {
		devices, err := first.client().Devices(t.Context())
		return err == nil && len(devices) == 3 && slices.ContainsFunc(devices[2].Faults, func(s string) bool { return strings.Contains(s, missing) })
	})
	for _, command := range []string{"machine list", "doctor"} {
		if out, _, _ := first.cvlab(strings.Fields(command)...); !strings.Contains(out, missing) {
			t.Errorf("cvlab %s does not tell that the kit of m3 does not start:\n%s", command, out)
		}
	}

	const sweep = "agent: a\nlogger: csv\ndevice: cpu\nlr: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]\n"
	ran := l.complete(first, api.AddRequest{Config: sweep})
	if ran["m3"] > 0 {
		t.Errorf("m3 got %d configs that its kit cannot run", ran["m3"])
	}
	// No kit check detects this fault in advance. Runs that failed on m3 are rerun without using up
	// retries.
	ran = l.complete(first, api.AddRequest{Config: sweep + `cvlab: {command: 'if [ "$CVLAB_NODE" = m3 ]; then echo no data set here; exit 1; fi; sleep 1'}` + "\n"})
	if out := first.must("machine", "list"); ran["m3"] == 0 || !strings.Contains(out, "m3: Scheduling paused") || !strings.Contains(out, "no data set here") {
		t.Errorf("m3 ran %d, and nobody is told why it gets no more:\n%s", ran["m3"], out)
	}
	first.must("machine", "resume", "m3")
	if out := first.must("machine", "list"); strings.Contains(out, "Scheduling paused") {
		t.Errorf("a person's word does not bring m3 back:\n%s", out)
	}

	// Install the package without restarting the node.
	install("poor")
	l.eventually(time.Minute, "m3 to find that its kit works", func() bool {
		devices, err := first.client().Devices(t.Context())
		return err == nil && len(devices[2].Faults) == 0
	})
	id := l.submit(first, api.AddRequest{Config: "agent: a\nlogger: csv\ndevice: m3\n"})
	l.waitStatus(poor, id, fsm.Completed)
}

// complete submits a sweep, waits until all its experiments have completed, and returns the number
// of attempts per machine.
func (l *lab) complete(m *machine, r api.AddRequest) map[string]int {
	l.t.Helper()
	added, err := m.client().Add(l.t.Context(), r)
	l.must(err)
	on := map[string]int{}
	for _, e := range added.Experiments {
		for _, a := range l.waitStatus(m, e.ID, fsm.Completed).Attempts {
			on[a.Node]++
		}
	}
	return on
}
