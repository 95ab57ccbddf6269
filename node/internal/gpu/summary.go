package gpu

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Troubles returns messages that name the GPUs that get no work because of a fault, and the remedy.
func Troubles(r Reading) []message.Message {
	list := slices.Clone(r.Alerts)
	for _, g := range r.GPUs {
		// Instances of one GPU share its fault.
		if !g.Trouble.IsZero() && !slices.Contains(list, g.Trouble) {
			list = append(list, g.Trouble)
		}
	}
	return list
}

// Summary lists the GPU models with the count of each.
func Summary(gpus []GPU) string {
	counts := map[string]int{}
	var order []string
	for _, g := range gpus {
		counts[g.Name]++
		if counts[g.Name] == 1 {
			order = append(order, g.Name)
		}
	}
	var words []string
	for _, name := range order {
		words = append(words, fmt.Sprintf("%d × %s", counts[name], name))
	}
	return strings.Join(words, ", ")
}

// CountOnBus counts NVIDIA's display controllers (class 03) on the PCI bus.
func CountOnBus(dir string) int {
	devices, _ := filepath.Glob(filepath.Join(dir, "*"))
	n := 0
	for _, d := range devices {
		vendor, _ := os.ReadFile(filepath.Join(d, "vendor"))
		class, _ := os.ReadFile(filepath.Join(d, "class"))
		if strings.TrimSpace(string(vendor)) == "0x10de" && strings.HasPrefix(string(class), "0x03") {
			n++
		}
	}
	return n
}
