package prepare

import (
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
)

// visibleDevices is the variable by which CUDA, and ROCm as well, knows which cards a program may use; hipDevices is ROCm's own, which it takes first.
const (
	visibleDevices = "CUDA_VISIBLE_DEVICES"
	hipDevices     = "HIP_VISIBLE_DEVICES"
)

// show puts the variables into env that let a program see only the GPUs that it was given, by their UUIDs. known are the machine's.
func show(env map[string]string, known []fsm.GPU, given []string, asked string) {
	env[visibleDevices] = visible(known, given, asked)
	if !slices.ContainsFunc(known, func(g fsm.GPU) bool { return strings.HasPrefix(g.UUID, "AMD-") }) {
		return
	}
	env[hipDevices] = env[visibleDevices]
	if len(given) == 0 {
		env[hipDevices] = "-1" // an empty one hides nothing
	}
	// These choose before or after the other, so that its numbers would mean other cards, or none.
	delete(env, "ROCR_VISIBLE_DEVICES")
	delete(env, "GPU_DEVICE_ORDINAL")
}

// visible names GPUs for a program: by number, since many programs read the variable as numbers, in the order of the bus, which is the driver's.
// The experiment may ask for "uuid". An instance of a card (MIG) only has its UUID, and numbers beside one mean others. A card that is not known only
// has its UUID, too; a Jetson's, and AMD's, are none that programs know.
func visible(known []fsm.GPU, given []string, asked string) string {
	byUUID := asked == "uuid" || slices.ContainsFunc(known, func(g fsm.GPU) bool { return strings.HasPrefix(g.UUID, "MIG-") })
	numbers := make([]string, 0, len(given))
	for _, uuid := range given {
		i := slices.IndexFunc(known, func(g fsm.GPU) bool { return g.UUID == uuid })
		if i < 0 || byUUID && (strings.HasPrefix(uuid, "GPU-") || strings.HasPrefix(uuid, "MIG-")) {
			return strings.Join(given, ",")
		}
		numbers = append(numbers, strconv.Itoa(known[i].Index))
	}
	return strings.Join(numbers, ",")
}
