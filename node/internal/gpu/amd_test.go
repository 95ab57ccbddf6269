//go:build full

package gpu

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// sysfs writes files under a directory that simulates /sys.
func sysfs(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// radeons returns the sysfs files of a workstation with one integrated and two discrete GPUs.
func radeons(t *testing.T) map[string]string {
	t.Helper()
	card := string(recorded(t, "kfd-navi31.properties"))
	nodes := "class/kfd/kfd/topology/nodes/"
	files := map[string]string{
		nodes + "0/properties": "cpu_cores_count 16\nsimd_count 0\ngfx_target_version 0\nvendor_id 0\ndevice_id 0",
		nodes + "0/gpu_id":     "0",
		// The integrated GPU comes first, so its ROCm index is 0.
		nodes + "1/properties":                            "cpu_cores_count 0\nsimd_count 4\ngfx_target_version 100306\nvendor_id 4098\ndrm_render_minor 130\nunique_id 0",
		nodes + "1/gpu_id":                                "1512",
		"class/drm/renderD130/device/mem_info_vram_total": strconv.Itoa(512 << 20),
	}
	for i, id := range []string{"11673270660693242239", "0"} {
		at := nodes + strconv.Itoa(i+2)
		render := fmt.Sprintf("class/drm/renderD%d/device/", 128+i)
		text := strings.ReplaceAll(card, "drm_render_minor 128", fmt.Sprint("drm_render_minor ", 128+i))
		files[at+"/properties"] = strings.ReplaceAll(text, "unique_id 11673270660693242239", "unique_id "+id)
		files[at+"/gpu_id"] = strconv.Itoa(40000 + i)
		files[render+"mem_info_vram_total"] = "25753026560"
		files[render+"mem_info_vram_used"] = "172716032"
		files[render+"gpu_busy_percent"] = "7"
		files[render+"product_name"] = "Radeon RX 7900 XTX"
		files[render+"hwmon/hwmon3/temp1_input"] = "41000"
		files[render+"hwmon/hwmon3/power1_average"] = "18500000"
	}
	files["class/kfd/kfd/proc/1073741824/vram_40001"] = "8589934592"
	files["class/kfd/kfd/proc/1073741824/vram_40000"] = "0"
	return files
}

func TestGPUsOfAMD(t *testing.T) {
	source := pickAMD(sysfs(t, radeons(t)), "mfrggzdfmy", (&logbook{}).logger())
	if source == nil {
		t.Fatal("they were not found")
	}
	got, err := source.Probe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	first := GPU{
		Index: 1, Name: "Radeon RX 7900 XTX", State: OK, MemoryUsed: 172716032, MemoryTotal: 25753026560,
		Utilization: 7, Temperature: 41, Power: 18.5,
	}
	second := first
	second.UUID = "AMD-mfrggzdf-0000-8600"
	second.Index = 2
	second.Processes = []Process{{PID: 1 << 30, MemoryUsed: 8 << 30}}
	first.UUID = got[0].UUID
	if diff := cmp.Diff([]GPU{first, second}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if want := fmt.Sprintf("AMD-%016x", uint64(11673270660693242239)); got[0].UUID != want {
		t.Errorf("it is called %s, want %s", got[0].UUID, want)
	}
	if err := source.Close(); err != nil {
		t.Error(err)
	}
}

// AMD GPUs are ignored next to NVIDIA GPUs, because programs are built for only one vendor.
func TestGPUsOfAMDBesideThoseOfNVIDIA(t *testing.T) {
	files := radeons(t)
	files["bus/pci/devices/0000:01:00.0/vendor"] = "0x10de"
	files["bus/pci/devices/0000:01:00.0/class"] = "0x030000"
	var log logbook
	if s := pickAMD(sysfs(t, files), "n", log.logger()); s != nil || log.count("ignoring AMD GPUs") != 1 {
		t.Errorf("got %v", s)
	}
}

func TestNoGPUOfAMD(t *testing.T) {
	if s := pickAMD(t.TempDir(), "n", (&logbook{}).logger()); s != nil {
		t.Errorf("got %v", s)
	}
}

func TestNamesInTheListOfPCIDevices(t *testing.T) {
	list := "1001  Kolter Electronic\n1002  Advanced Micro Devices, Inc. [AMD/ATI]\n\t73bf  Navi 21 [Radeon RX 6800/6800 XT / 6900 XT]\n" +
		"\t\t1002 0e3a  Radeon RX 6900 XT\n\t74a1  Aqua Vanjaram\n1003  ULSI Systems\n\t744c  Other\n"
	for device, want := range map[string]string{"73bf": "Radeon RX 6800/6800 XT / 6900 XT", "74a1": "Aqua Vanjaram", "744c": "", "": ""} {
		if got := pciName(list, device); got != want {
			t.Errorf("%s: got %q, want %q", device, got, want)
		}
	}
}
