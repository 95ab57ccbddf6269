//go:build cgo && linux && !nonvml

package gpu

/*
#cgo LDFLAGS: -ldl
#define _GNU_SOURCE
#include <dlfcn.h>

// list_processes returns NVML's result, or 13 (NVML_ERROR_FUNCTION_NOT_FOUND).
static int list_processes(void *device, unsigned *count, void *records) {
	int (*list)(void *, unsigned *, void *) = dlsym(RTLD_DEFAULT, "nvmlDeviceGetComputeRunningProcesses_v3");
	if (!list) list = dlsym(RTLD_DEFAULT, "nvmlDeviceGetComputeRunningProcesses_v2");
	return list ? list(device, count, records) : 13;
}
*/
import "C"

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"unsafe"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
)

// Sizes of NVML's process record. Early 535 drivers added a field without versioning the function,
// and later ones removed it. go-nvml assumes the short record, so these drivers would overrun its
// buffer.
const (
	shortRecord = 24
	longRecord  = 32
	// unwritten fills the buffer, to show how much of it the driver has used.
	unwritten = 0xa5
)

// computeProcesses lists a GPU's processes, with either size of record.
func computeProcesses(d nvml.Device) ([]nvml.ProcessInfo, nvml.Return) {
	handle := handleOf(d)
	if handle == nil {
		return d.GetComputeRunningProcesses()
	}
	for room := 64; room <= 1<<16; room *= 4 {
		count := C.uint(room)
		records := bytes.Repeat([]byte{unwritten}, room*longRecord)
		switch ret := nvml.Return(C.list_processes(handle, &count, unsafe.Pointer(&records[0]))); {
		case ret == nvml.ERROR_FUNCTION_NOT_FOUND: // a driver from before 2020
			return d.GetComputeRunningProcesses()
		case ret == nvml.SUCCESS:
			return parseProcesses(records, min(int(count), room)), ret
		case ret != nvml.ERROR_INSUFFICIENT_SIZE:
			return nil, ret
		}
	}
	return nil, nvml.ERROR_INSUFFICIENT_SIZE
}

// handleOf returns the driver's handle of a device, which go-nvml has only in an unexported type.
// It returns nil for other implementations of the interface.
func handleOf(d nvml.Device) unsafe.Pointer {
	if v := reflect.ValueOf(d); v.Kind() == reflect.Struct {
		if h := v.FieldByName("Handle"); h.Kind() == reflect.Pointer {
			return h.UnsafePointer()
		}
	}
	return nil
}

// parseProcesses decodes count records. They are long if the driver wrote past the short ones'
// end, and every long record starts with a plausible PID. Distributions backport drivers, so the
// version number is less reliable.
func parseProcesses(records []byte, count int) []nvml.ProcessInfo {
	size := shortRecord
	if beyond := records[count*shortRecord : count*longRecord]; bytes.Count(beyond, []byte{unwritten}) < len(beyond) {
		size = longRecord
	}
	for i := range count {
		const maxPID = 1 << 22
		if pid := binary.NativeEndian.Uint32(records[i*longRecord:]); pid == 0 || pid > maxPID {
			size = shortRecord
		}
	}
	infos := make([]nvml.ProcessInfo, count)
	for i := range infos {
		r := records[i*size:]
		infos[i] = nvml.ProcessInfo{Pid: binary.NativeEndian.Uint32(r), UsedGpuMemory: binary.NativeEndian.Uint64(r[8:])}
	}
	return infos
}
