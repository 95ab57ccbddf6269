//go:build cgo && linux && !nonvml && full

package gpu

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

const stubVariable = "CVLAB_TEST_NVML_STUB"

// withStub runs a test against the C library in testdata/stub, in a process of its own, because a
// loaded library cannot be replaced.
func withStub(t *testing.T, test func(library string)) {
	if library := os.Getenv(stubVariable); library != "" {
		test(library)
		return
	}
	t.Parallel()
	library := filepath.Join(t.TempDir(), nvmlLibrary)
	if out, err := exec.Command(needs.Program(t, "gcc", "gcc"), "-shared", "-fPIC", "-o", library, "testdata/stub/nvml.c").CombinedOutput(); err != nil {
		t.Fatalf("build the stub: %v\n%s", err, out)
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), stubVariable+"="+library, "LD_LIBRARY_PATH="+filepath.Dir(library))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func stubMonitor(t *testing.T, exclude ...string) *Monitor {
	t.Helper()
	s, err := openNVML()
	if err != nil {
		t.Fatal(err)
	}
	m := newMonitor(s, newHost(""), slog.New(slog.DiscardHandler))
	m.guard.source = struct{ Source }{s}
	m.guard.deadline = wake // the machine may be busy
	if m.exclude, err = ParseExclusions(exclude); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close() })
	return m
}

// wantReading measures, and checks each GPU's index and state, and that there is an alert exactly
// if one is expected.
func wantReading(t *testing.T, m *Monitor, states, alert string) Reading {
	t.Helper()
	r := m.Measure(t.Context())
	var got []string
	for _, g := range r.GPUs {
		got = append(got, fmt.Sprint(g.Index, ":", g.State))
	}
	alerts := Troubles(r)
	if strings.Join(got, " ") != states || len(alerts) > 0 != (alert != "") || !strings.Contains(fmt.Sprint(alerts), alert) {
		t.Fatalf("got %v with alerts %v, want %s with %q", got, alerts, states, alert)
	}
	return r
}

const allOK = "0:ok 1:ok 2:ok 3:ok"

func TestStubDriverUpgrade(t *testing.T) {
	withStub(t, func(library string) {
		install := func(extra string) {
			data, err := os.ReadFile(library)
			if err == nil {
				err = os.WriteFile(library+".new", append(data, extra...), 0o600)
			}
			if err == nil {
				err = os.Rename(library+".new", library)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		m := stubMonitor(t)
		wantReading(t, m, allOK, "")
		install("") // the same version again
		wantReading(t, m, allOK, "")
		install("another version")
		if r := wantReading(t, m, "0:bad 1:bad 2:bad 3:bad", "restart the machine"); r.Fault([]string{"GPU-c"}) != driverUpgraded() {
			t.Errorf("the fault of a GPU is %q", r.Fault([]string{"GPU-c"}))
		}
		t.Setenv("STUB_INIT", "18") // as for doctor, or a node that starts now
		wantReading(t, stubMonitor(t), "", "restart the machine")
	})
}

func TestStubNumbering(t *testing.T) {
	withStub(t, func(string) {
		m := stubMonitor(t)
		if wantReading(t, m, allOK, "").Renumbered {
			t.Error("healthy GPUs count as renumbered")
		}
		t.Setenv("STUB_GPUS", "acd")
		if !wantReading(t, m, "0:ok 1:lost 2:ok 3:ok", "").Renumbered {
			t.Error("the indexes still count after a GPU dropped out")
		}
		t.Setenv("STUB_GPUS", "Abc")
		if !wantReading(t, stubMonitor(t), "1:ok 2:ok", "GPU 0 cannot be opened (Insufficient Permissions)").Renumbered {
			t.Error("the indexes count although a GPU cannot be opened")
		}
	})
}

func TestStubComputeModesAndExclusions(t *testing.T) {
	withStub(t, func(string) {
		t.Setenv("STUB_MODES", "0230")
		if r := wantReading(t, stubMonitor(t), "0:ok 1:bad 2:ok 3:ok", "Prohibited"); r.GPUs[0].Exclusive || !r.GPUs[2].Exclusive {
			t.Errorf("exclusive: %v and %v, want only the second", r.GPUs[0].Exclusive, r.GPUs[2].Exclusive)
		}
		wantReading(t, stubMonitor(t, "1, gpu-D"), "0:ok 1:excluded 2:ok 3:excluded", "")
		wantReading(t, stubMonitor(t, "1", "7"), "0:ok 1:excluded 2:ok 3:ok", "names 7")
		if _, err := ParseExclusions([]string{"first"}); err == nil {
			t.Error("a word was accepted as a GPU")
		}
	})
}

func TestStubProcessRecords(t *testing.T) {
	withStub(t, func(string) {
		for _, size := range []string{"24", "32"} {
			t.Setenv("STUB_RECORD", size)
			m := stubMonitor(t)
			processes := wantReading(t, m, allOK, "").GPUs[0].Processes
			if len(processes) != 100 {
				t.Fatalf("records of %s bytes: got %d processes, want 100", size, len(processes))
			}
			for i, p := range processes {
				if p.PID != 4000000+i || p.MemoryUsed != uint64(p.PID) {
					t.Fatalf("records of %s bytes: process %d is %+v", size, i, p)
				}
			}
			t.Setenv("STUB_RECORD", "0")
			for range nvmlListEvery {
				processes = m.Measure(t.Context()).GPUs[0].Processes
			}
			if len(processes) > 0 {
				t.Errorf("%d stale processes remain after listing failed", len(processes))
			}
		}
	})
}

func TestStubCapabilities(t *testing.T) {
	withStub(t, func(string) {
		r := wantReading(t, stubMonitor(t), allOK, "")
		for i, want := range []string{"8.6", "8.6", "12.0", ""} {
			if got := r.GPUs[i].Capability; got != want {
				t.Errorf("GPU %d has capability %q, want %q", i, got, want)
			}
		}
	})
}
