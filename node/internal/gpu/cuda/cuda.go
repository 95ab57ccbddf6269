//go:build cgo && linux && !nonvml

package cuda

/*
#cgo LDFLAGS: -ldl
#include <dlfcn.h>

static const char *load(void **library) {
	*library = dlopen("libcuda.so.1", RTLD_NOW);
	return *library ? 0 : dlerror();
}

// CALL returns CUDA_ERROR_NOT_FOUND for a function that the library lacks.
#define CALL(name, parameters, ...) \
	int (*function) parameters = dlsym(library, name); \
	return function ? function(__VA_ARGS__) : 500

static int initialize(void *library) { CALL("cuInit", (unsigned), 0); }
static int count(void *library, int *n) { CALL("cuDeviceGetCount", (int *), n); }
static int device(void *library, int *d, int i) { CALL("cuDeviceGet", (int *, int), d, i); }
static int errorName(void *library, int code, const char **name) { CALL("cuGetErrorName", (int, const char **), code, name); }

// Only the second version, from CUDA 11.4 on, identifies a MIG instance rather than its GPU.
static int uuid(void *library, void *id, int d) {
	CALL(dlsym(library, "cuDeviceGetUuid_v2") ? "cuDeviceGetUuid_v2" : "cuDeviceGetUuid", (void *, int), id, d);
}
*/
import "C"

import (
	"errors"
	"fmt"
	"unsafe"
)

// Supported reports whether this binary can load the driver's library.
const Supported = true

// Devices initializes CUDA and returns the UUIDs of the visible devices, without a prefix such as
// "GPU-". It creates no context, so it allocates no GPU memory and runs nothing on a GPU.
func Devices() ([]string, error) {
	var library unsafe.Pointer
	if why := C.load(&library); why != nil {
		return nil, errors.New(C.GoString(why))
	}
	failure := func(function string, code C.int) error {
		var name *C.char
		if C.errorName(library, code, &name) != 0 {
			return fmt.Errorf("%s: error %d", function, code)
		}
		return fmt.Errorf("%s: %s (%d)", function, C.GoString(name), code)
	}
	if code := C.initialize(library); code != 0 {
		return nil, failure("cuInit", code)
	}
	var count C.int
	if code := C.count(library, &count); code != 0 {
		return nil, failure("cuDeviceGetCount", code)
	}
	var uuids []string
	for i := range count {
		var device C.int
		if code := C.device(library, &device, i); code != 0 {
			return nil, failure("cuDeviceGet", code)
		}
		var id [16]byte
		if code := C.uuid(library, unsafe.Pointer(&id), device); code != 0 {
			return nil, failure("cuDeviceGetUuid", code)
		}
		uuids = append(uuids, fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:]))
	}
	return uuids, nil
}
