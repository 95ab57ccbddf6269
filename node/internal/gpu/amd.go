package gpu

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	// amdLeast is the memory size below which a GPU is considered integrated graphics, meant for a
	// display.
	amdLeast = 2 << 30
	// strixHalo is the kernel's version number (gfx1151) for processors whose GPU computes in host
	// memory.
	strixHalo = 110501
)

// amd measures AMD GPUs through the kernel driver's files, which exist with or without the ROCm
// tools and need no subprocess. ROCm numbers GPUs in the order of the kernel's list of compute
// devices, so the indexes here match those in its environment variables.
type amd struct {
	sys    string // where sysfs is mounted
	nodeID string
	people *people
}

func newAMD(sys, nodeID string) *amd { return &amd{sys: sys, nodeID: nodeID, people: newPeople()} }

// Name returns "amdgpu", the driver's name.
func (a *amd) Name() string { return "amdgpu" }

// Close does nothing.
func (a *amd) Close() error { return nil }

// amdNode is a GPU in the kernel's list.
type amdNode struct {
	index  int
	gpuID  string // identifies the GPU in per-process files
	traits map[string]uint64
}

// Probe reads all GPUs. A GPU that is present but does not report its memory is marked Bad.
func (a *amd) Probe(context.Context) ([]GPU, error) {
	var gpus []GPU
	for _, n := range a.nodes() {
		device := filepath.Join(a.sys, "class/drm", fmt.Sprintf("renderD%d", n.traits["drm_render_minor"]), "device")
		total, known := readNumber(filepath.Join(device, "mem_info_vram_total"))
		shared := n.traits["gfx_target_version"] == strixHalo
		if known && total < amdLeast && !shared {
			continue
		}
		g := GPU{UUID: a.uuid(n), Index: n.index, Name: a.name(device), State: OK, SharedMemory: shared}
		if !known {
			g.State = Bad
			gpus = append(gpus, g)
			continue
		}
		used, _ := readNumber(filepath.Join(device, "mem_info_vram_used"))
		if !shared {
			g.MemoryTotal = total
			g.MemoryUsed = used
		}
		use, told := readNumber(filepath.Join(device, "gpu_busy_percent"))
		g.Utilization = int(min(use, 100))
		g.LoadUnknown = !told
		g.Temperature = float64(first(device, "hwmon/hwmon*/temp1_input")) / 1e3
		g.Power = float64(first(device, "hwmon/hwmon*/power1_average", "hwmon/hwmon*/power1_input")) / 1e6
		g.Processes = a.processes(n.gpuID)
		gpus = append(gpus, g)
	}
	return gpus, nil
}

// nodes lists the compute GPUs in order. The kernel's list also includes CPUs.
func (a *amd) nodes() []amdNode {
	dir := filepath.Join(a.sys, "class/kfd/kfd/topology/nodes")
	entries, _ := os.ReadDir(dir) // empty without the driver
	var numbers []int
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	var nodes []amdNode
	for _, number := range numbers {
		path := filepath.Join(dir, strconv.Itoa(number))
		// Fails for a GPU outside the container.
		data, _ := os.ReadFile(filepath.Join(path, "properties"))
		n := amdNode{index: len(nodes), traits: map[string]uint64{}}
		for line := range strings.Lines(string(data)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			n.traits[key], _ = strconv.ParseUint(value, 10, 64)
		}
		if n.traits["simd_count"] == 0 || n.traits["vendor_id"] != 0x1002 {
			continue
		}
		id, _ := os.ReadFile(filepath.Join(path, "gpu_id"))
		n.gpuID = strings.TrimSpace(string(id))
		nodes = append(nodes, n)
	}
	return nodes
}

// uuid identifies a GPU by its factory-assigned ID or, if it has none, by its location in this
// machine.
func (a *amd) uuid(n amdNode) string {
	if id := n.traits["unique_id"]; id != 0 {
		return fmt.Sprintf("AMD-%016x", id)
	}
	return fmt.Sprintf("AMD-%s-%04x-%04x", a.nodeID[:min(8, len(a.nodeID))], n.traits["domain"], n.traits["location_id"])
}

// name returns the GPU's product name, falling back to its name in the PCI ID database and then to
// the vendor name.
func (a *amd) name(device string) string {
	if name, _ := os.ReadFile(filepath.Join(device, "product_name")); len(strings.TrimSpace(string(name))) > 0 {
		return strings.TrimSpace(string(name))
	}
	id, _ := os.ReadFile(filepath.Join(device, "device"))
	for _, list := range []string{"/usr/share/misc/pci.ids", "/usr/share/hwdata/pci.ids"} {
		if data, err := os.ReadFile(list); err == nil {
			if name := pciName(string(data), strings.TrimPrefix(strings.TrimSpace(string(id)), "0x")); name != "" {
				return "AMD " + name
			}
		}
	}
	return "AMD GPU"
}

// pciName looks up an AMD device in the PCI ID database, where an entry looks like " 744c Navi 31
// [Radeon RX 7900 XT/7900 XTX]".
func pciName(list, device string) string {
	_, list, found := strings.Cut(list, "\n1002  ")
	if !found || device == "" {
		return ""
	}
	for line := range strings.Lines(list) {
		if name, is := strings.CutPrefix(line, "\t"+device+"  "); is {
			name = strings.TrimSpace(name)
			if _, known, has := strings.Cut(name, "["); has {
				name = strings.TrimSuffix(known, "]")
			}
			return name
		}
		if line[0] != '\t' && line[0] != '#' && !strings.HasPrefix(line, "Advanced") {
			return "" // reached the next vendor
		}
	}
	return ""
}

// processes lists the processes that use a GPU.
func (a *amd) processes(gpuID string) []Process {
	// The pattern is valid.
	files, _ := filepath.Glob(filepath.Join(a.sys, "class/kfd/kfd/proc/*/vram_"+gpuID))
	var list []Process
	for _, f := range files {
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(f)))
		if used, _ := readNumber(f); err == nil && used > 0 {
			list = append(list, a.people.describe(pid, used))
		}
	}
	slices.SortFunc(list, func(x, y Process) int { return x.PID - y.PID })
	return list
}

func readNumber(path string) (uint64, bool) {
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 63)
	return n, err == nil
}

// first returns the number in the first readable file that matches one of the patterns, or 0.
func first(dir string, patterns ...string) uint64 {
	for _, p := range patterns {
		files, _ := filepath.Glob(filepath.Join(dir, p)) // the patterns are valid
		for _, f := range files {
			if n, ok := readNumber(f); ok {
				return n
			}
		}
	}
	return 0
}
