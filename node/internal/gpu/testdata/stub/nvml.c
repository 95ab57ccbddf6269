// A stand-in for NVIDIA's management library, with four GPUs named GPU-a to GPU-d. Environment
// variables, which the test changes while it runs, describe the machine:
//
//   STUB_INIT    the result of nvmlInit
//   STUB_GPUS    the letters of the GPUs in the driver's list; an upper-case one cannot be opened
//   STUB_UUID    what follows the letter in each UUID
//   STUB_MODES   the compute mode of each GPU, one digit each
//   STUB_RECORD  the size of a process record; 0 makes listing processes fail
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { OK, NOT_SUPPORTED = 3, NO_PERMISSION, INSUFFICIENT_SIZE = 7, UNKNOWN = 999 };

static char devices[] = "abcd";

static const char *setting(const char *name, const char *otherwise) {
	const char *value = getenv(name);
	return value ? value : otherwise;
}

int nvmlInit_v2(void) { return atoi(setting("STUB_INIT", "0")); }
int nvmlShutdown(void) { return OK; }
const char *nvmlErrorString(int result) { return result == NO_PERMISSION ? "Insufficient Permissions" : "Unknown Error"; }

int nvmlDeviceGetCount_v2(unsigned *count) {
	*count = strlen(setting("STUB_GPUS", "abcd"));
	return OK;
}

int nvmlDeviceGetHandleByIndex_v2(unsigned index, char **device) {
	*device = strchr(devices, setting("STUB_GPUS", "abcd")[index]);
	return *device ? OK : NO_PERMISSION;
}

int nvmlDeviceGetUUID(char *device, char *text, unsigned size) { return snprintf(text, size, "GPU-%c%s", *device, setting("STUB_UUID", "")) < 0; }
int nvmlDeviceGetName(char *device, char *text, unsigned size) { return snprintf(text, size, "Stub") < 0; }

// GPU-a and GPU-b have compute capability 8.6, GPU-c has 12.0, and GPU-d reports none.
int nvmlDeviceGetCudaComputeCapability(char *device, int *major, int *minor) {
	if (*device == 'd') return NOT_SUPPORTED;
	*major = *device == 'c' ? 12 : 8, *minor = *device == 'c' ? 0 : 6;
	return OK;
}

int nvmlDeviceGetMemoryInfo(char *device, uint64_t *memory) {
	memory[0] = 8ULL << 30, memory[1] = 7ULL << 30, memory[2] = 1ULL << 30; // total, free, used
	return OK;
}

int nvmlDeviceGetComputeMode(char *device, int *mode) {
	*mode = setting("STUB_MODES", "0000")[device - devices] - '0';
	return OK;
}

// GPU-a has 100 processes with IDs from 4000000, each of which uses as many bytes as its ID.
int nvmlDeviceGetComputeRunningProcesses_v3(char *device, unsigned *count, char *records) {
	unsigned size = atoi(setting("STUB_RECORD", "24")), room = *count;
	if (size == 0) return UNKNOWN;
	*count = *device == 'a' ? 100 : 0;
	if (room < *count) return INSUFFICIENT_SIZE;
	memset(records, 0, *count * size);
	for (unsigned i = 0; i < *count; i++) {
		*(uint32_t *)(records + i * size) = 4000000 + i;
		*(uint64_t *)(records + i * size + 8) = 4000000 + i;
	}
	return OK;
}

int nvmlDeviceGetPciInfo_v3(void) { return NOT_SUPPORTED; }
int nvmlDeviceGetUtilizationRates(void) { return NOT_SUPPORTED; }
int nvmlDeviceGetTemperature(void) { return NOT_SUPPORTED; }
int nvmlDeviceGetPowerUsage(void) { return NOT_SUPPORTED; }
int nvmlDeviceGetFieldValues(void) { return NOT_SUPPORTED; }
