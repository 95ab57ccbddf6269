package docker

import (
	"cmp"
	"encoding/csv"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/fsm/message"
)

// The variables by which NVIDIA's container runtime and CUDA select GPUs.
const (
	runtimeDevices = "NVIDIA_VISIBLE_DEVICES"
	cudaDevices    = "CUDA_VISIBLE_DEVICES"
	cdiPrefix      = "nvidia.com/gpu="
)

func splitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' || r == '"' })
}

// uuids returns the job's GPUs.
func (w *wrapper) uuids() []string { return splitList(w.getenv("CVLAB_GPU_UUIDS")) }

// positions returns which of the job's GPUs some indexes or UUIDs of the machine name. If they are
// not all the job's, it returns as many of the job's first ones, and false.
func (w *wrapper) positions(names []string) (at []int, own bool) {
	uuids := w.uuids()
	indexes := splitList(w.getenv("CVLAB_VISIBLE_DEVICES"))
	for _, name := range names {
		if i := max(slices.Index(uuids, name), slices.Index(indexes, name)); i >= 0 && i < len(uuids) {
			at = append(at, i)
		}
	}
	if len(at) == len(names) {
		return at, true
	}
	at = nil
	for i := range min(len(names), len(uuids)) {
		at = append(at, i)
	}
	return at, false
}

// choose returns the UUIDs that a container gets if an option asks for "all" or a list of GPUs.
func (w *wrapper) choose(option, list string) (chosen []string) {
	if list == "all" {
		return w.uuids()
	}
	at, own := w.positions(splitList(list))
	for _, i := range at {
		chosen = append(chosen, w.uuids()[i])
	}
	if !own {
		w.say(message.New("container.gpus_changed", "option", option, "asked", list, "count", len(chosen)))
	}
	return chosen
}

// limitGPUs returns options with which a container sees none but the job's GPUs.
func (w *wrapper) limitGPUs(options []option) []option {
	all := strings.Join(w.uuids(), ",")
	if container.UsesAMD(w.uuids()) { // the container numbers them as the host does
		return append(options, newOption("--env", "HIP_VISIBLE_DEVICES="+w.getenv("HIP_VISIBLE_DEVICES")))
	}
	// CUDA images ask for all GPUs, and get them wherever NVIDIA's runtime is the default.
	limited := []option{newOption("--env", runtimeDevices+"="+cmp.Or(all, "void"))}
	privileged := enabled(options, "--privileged")
	for _, o := range options {
		name, value, hasValue := strings.Cut(o.value, "=")
		isVariable := o.is("-e", "--env")
		if isVariable && !hasValue {
			value = w.getenv(name)
		}
		selectsNone := slices.Contains([]string{"", "-1", "none", "void"}, value)
		switch {
		case o.is("--gpus"):
			limited = append(limited, w.gpusOption(o)...)
		case o.is("--device") && strings.HasPrefix(o.value, cdiPrefix):
			for _, uuid := range w.choose(o.name, value) {
				limited = append(limited, newOption(o.name, cdiPrefix+uuid))
			}
		case isVariable && name == runtimeDevices && !selectsNone:
			limited = append(limited, newOption(o.name, name+"="+cmp.Or(strings.Join(w.choose(name, value), ","), "void")))
		case isVariable && name == cudaDevices && !selectsNone:
			limited = append(limited, newOption(o.name, name+"="+w.renumber(value, options)))
		default:
			limited = append(limited, o)
		}
	}
	if privileged { // it has all devices
		limited = append(limited, newOption("--env", cudaDevices+"="+all))
	}
	return limited
}

// gpusOption returns the replacement of a --gpus option, which is empty for a job without GPUs.
func (w *wrapper) gpusOption(o option) []option {
	fields, _ := csv.NewReader(strings.NewReader(o.value)).Read() // Docker rejects it in the same way
	if fields == nil {
		return []option{o}
	}
	chosen := w.uuids()
	fields = slices.DeleteFunc(fields, func(field string) bool {
		list, isList := strings.CutPrefix(field, "device=")
		number := strings.TrimPrefix(field, "count=")
		count, err := strconv.Atoi(number)
		if isList {
			chosen = w.choose(o.name, list)
		} else if err == nil && count >= 0 {
			chosen = chosen[:min(count, len(chosen))]
		}
		return isList || err == nil || number == "all"
	})
	if len(chosen) == 0 {
		return nil
	}
	return []option{newOption(o.name, joinFields(append(fields, "device="+strings.Join(chosen, ","))))}
}

// renumber converts a value of CUDA_VISIBLE_DEVICES for a container, which counts its GPUs from 0.
func (w *wrapper) renumber(list string, options []option) string {
	// With a list of devices, the script has already counted within them.
	listsDevices := slices.ContainsFunc(options, func(o option) bool { return o.is("--gpus") && strings.Contains(o.value, "device=") })
	at, _ := w.positions(splitList(list))
	var numbers []string
	for i, position := range at {
		if listsDevices {
			position = i
		}
		numbers = append(numbers, strconv.Itoa(position))
	}
	return strings.Join(numbers, ",")
}

// joinFields returns the value of an option that Docker reads as CSV.
func joinFields(fields []string) string {
	var text strings.Builder
	_ = csv.NewWriter(&text).WriteAll([][]string{fields}) // a Builder does not fail
	return strings.TrimSuffix(text.String(), "\n")
}
