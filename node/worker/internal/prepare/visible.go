package prepare

import (
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// naming returns "uuid" if an index could select another experiment's GPU, and otherwise the naming
// that the experiment asked for.
func (p *Preparer) naming(asked string) string {
	if p.cfg.Renumbered != nil && p.cfg.Renumbered() {
		return "uuid"
	}
	return asked
}

// show sets the variables in env that restrict a program to its assigned GPUs. given holds their
// UUIDs, and known lists the machine's GPUs.
func show(env map[string]string, known []fsm.GPU, given []string, asked string) {
	env[hook.VisibleDevices] = visible(known, given, asked)
	if !slices.ContainsFunc(known, func(g fsm.GPU) bool { return strings.HasPrefix(g.UUID, "AMD-") }) {
		return
	}
	env[hook.HipDevices] = env[hook.VisibleDevices]
	if len(given) == 0 {
		env[hook.HipDevices] = "-1" // an empty value hides nothing
	}
	// These filters apply before or after hook.HipDevices, so its indexes would refer to other
	// GPUs, or to none.
	delete(env, "ROCR_VISIBLE_DEVICES")
	delete(env, "GPU_DEVICE_ORDINAL")
}

// visible returns the list of GPUs for a program. It uses indexes, in the driver's bus order,
// because many programs parse the variable as numbers. It uses UUIDs if the experiment requests
// "uuid", if the machine has MIG instances (which have only UUIDs and make other indexes
// ambiguous), or if a GPU is unknown. Programs do not recognize the UUIDs of Jetson and AMD GPUs,
// so these use indexes when known.
func visible(known []fsm.GPU, given []string, asked string) string {
	byUUID := asked == "uuid" || slices.ContainsFunc(known, func(g fsm.GPU) bool { return strings.HasPrefix(g.UUID, "MIG-") })
	numbers := make([]string, 0, len(given))
	for _, uuid := range given {
		i := slices.IndexFunc(known, func(g fsm.GPU) bool { return g.UUID == uuid })
		if i < 0 || (byUUID && (strings.HasPrefix(uuid, "GPU-") || strings.HasPrefix(uuid, "MIG-"))) {
			return strings.Join(given, ",")
		}
		numbers = append(numbers, strconv.Itoa(known[i].Index))
	}
	return strings.Join(numbers, ",")
}
