//go:build full

package gpu

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func recorded(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// recordedSMI replays the recorded nvidia-smi output of a machine.
func recordedSMI(t *testing.T, name string) *smi {
	t.Helper()
	dir, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	fakeSMI(t, fmt.Sprintf(`case "$1" in
	--query-gpu=*) cat '%[1]s/%[2]s.csv' ;;
	--query-compute-apps=*) ;;
	-q) cat '%[1]s/%[2]s.xml' ;;
	-L) cat '%[1]s/%[2]s.list' ;;
	esac`, dir, name))
	return openSMI(t)
}

func TestInstancesOfACardAreGPUsOfTheirOwn(t *testing.T) {
	s := recordedSMI(t, "h100-mig")
	gpus, err := s.Probe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, g := range gpus {
		got = append(got, fmt.Sprintf("%d %s %s %d/%d %d %s", g.Index, g.UUID, g.Name, g.MemoryUsed>>20, g.MemoryTotal>>20, len(g.Processes), g.State))
		if g.Parent != "GPU-00000000-0000-0000-0000-000000000000" {
			t.Errorf("%s is an instance of %q", g.UUID, g.Parent)
		}
	}
	want := []string{
		"100 MIG-00000000-0000-0000-0000-000000000000 NVIDIA H100 80GB HBM3 MIG 3g.40gb 11081/40448 3 ok",
		"101 MIG-00000001-0000-0000-0000-000000000001 NVIDIA H100 80GB HBM3 MIG 2g.20gb 17/20096 0 ok",
		"102 MIG-00000002-0000-0000-0000-000000000002 NVIDIA H100 80GB HBM3 MIG 1g.10gb 9/9984 0 ok",
		"103 MIG-00000003-0000-0000-0000-000000000003 NVIDIA H100 80GB HBM3 MIG 1g.10gb 9/9984 0 ok",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if again, err := s.Probe(t.Context()); err != nil || len(again) != 4 {
		t.Errorf("second probe: %d GPUs, %v", len(again), err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// An unprivileged account gets no data for a GPU in MIG mode. The GPU is not broken, but
// experiments cannot use it either.
func TestACardInMIGModeWithoutInstances(t *testing.T) {
	fakeSMI(t, `echo "GPU-1, 0, NVIDIA A100-SXM4-40GB, [Insufficient Permissions], [Insufficient Permissions], [N/A], 31, 52.10"`)
	gpus, err := openSMI(t).Probe(t.Context())
	if (err != nil && len(gpus) == 0) || gpus[0].State != Divided || !strings.Contains(gpus[0].Trouble.String(), "MIG mode") {
		t.Errorf("got %+v, %v", gpus, err)
	}
}

func TestTheConditionOfACard(t *testing.T) {
	healthy := string(recorded(t, "p100.xml"))
	ampere := strings.Replace(healthy, "<remapped_rows>N/A</remapped_rows>",
		"<remapped_rows><remapped_row_pending>No</remapped_row_pending><remapped_row_failure>No</remapped_row_failure></remapped_rows><gpu_recovery_action>None</gpu_recovery_action>", 1)
	double := "<double_bit>\n\t\t\t\t\t<device_memory>0</device_memory>\n\t\t\t\t\t<l1_cache>N/A</l1_cache>\n\t\t\t\t\t<total>"
	for _, c := range []struct{ name, log, from, to, says string }{
		{"healthy", healthy, "", "", ""},
		{"healthy, newer", ampere, "", "", ""},
		{"double-bit error", healthy, double + "0", double + "2", "2 uncorrectable memory errors"},
		{"page to retire", healthy, "<pending_retirement>No", "<pending_retirement>Yes", "until a reset remaps its faulty memory: reboot the machine, or"},
		{"row to remap", ampere, "pending>No", "pending>Yes", "faulty memory"},
		{"no spare left", ampere, "failure>No", "failure>Yes", "replace the GPU"},
		{"reset asked for", ampere, "action>None", "action>Drain and Reset", "nvidia-smi -r -i 3"},
		{"restart asked for", ampere, "action>None", "action>Reboot", "reboot the machine"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if !strings.Contains(c.log, c.from) {
				t.Fatalf("the log has no %q", c.from)
			}
			details, err := parseSMIDetails([]byte(strings.Replace(c.log, c.from, c.to, 1)))
			if err != nil || len(details) != 1 {
				t.Fatalf("got %v, %v", details, err)
			}
			g := GPU{Index: 3, State: OK}
			for _, d := range details {
				if d.bus != "0000:00:04" {
					t.Errorf("it is at %s", d.bus)
				}
				d.settle(&g, g.Index, 0)
			}
			if got := g.Trouble.String(); !strings.Contains(got, c.says) || (g.State == OK) != (c.says == "") {
				t.Errorf("%s: %q, want %q", g.State, got, c.says)
			}
		})
	}
}

func FuzzSMIDetails(f *testing.F) {
	for _, name := range []string{"h100-mig.xml", "p100.xml"} {
		data, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data, "GPU 0: Card (UUID: GPU-1)\n  MIG 1g.10gb     Device  0: (UUID: MIG-1)\n")
	}
	f.Fuzz(func(t *testing.T, log []byte, list string) {
		details, _ := parseSMIDetails(log)
		names := parseSMIList([]byte(list))
		for uuid, d := range details {
			for _, g := range d.divide(GPU{UUID: uuid, State: OK}, names[uuid], newPeople()) {
				if g.UUID == "" || g.Parent != uuid {
					t.Errorf("impossible instance %+v", g)
				}
			}
		}
	})
}
