//go:build full

package gpu

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
)

func TestParseSMICUDA(t *testing.T) {
	for log, want := range map[string]string{
		"<nvidia_smi_log><cuda_version>12.4</cuda_version></nvidia_smi_log>":      "12.4",
		"<nvidia_smi_log><cuda_version>Not Found</cuda_version></nvidia_smi_log>": "",
		"<nvidia_smi_log></nvidia_smi_log>":                                       "",
		"Failed to initialize NVML":                                               "",
	} {
		if got := parseSMICUDA([]byte(log)); got != want {
			t.Errorf("parseSMICUDA(%q) = %q, want %q", log, got, want)
		}
	}
}

func TestASimulatedPlatformChangesTheInventory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "sim.json")
	m, err := Open(t.Context(), Options{Simulated: 1, SimulatedFile: file, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if got := m.Measure(t.Context()).Platform; got != (Platform{}) {
		t.Errorf("platform without a description = %+v", got)
	}
	changed := m.Changed()
	if err := os.WriteFile(file, []byte(`{"platform": {"arch": "arm64", "glibc": "2.17", "cuda": "11.8"}}`), 0o644); err != nil {
		t.Fatal(err)
	}
	if got, want := m.Measure(t.Context()).Platform, (Platform{CUDA: "11.8", Arch: "arm64", Glibc: "2.17"}); got != want {
		t.Errorf("platform = %+v, want %+v", got, want)
	}
	select {
	case <-changed:
	default:
		t.Error("Changed was not signalled")
	}
}
