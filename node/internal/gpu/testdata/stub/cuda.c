// A stand-in for NVIDIA's CUDA driver library, with the GPUs of nvml.c. The UUID of each is its
// letter followed by zeros. It has no function that creates a context, and it fails for root.
//
//   STUB_CUDA_INIT  the result of cuInit
//   STUB_CUDA_GPUS  the letters of the GPUs in CUDA's order
//   STUB_CUDA_ALL   if set, CUDA_VISIBLE_DEVICES is ignored
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { OK, INVALID_VALUE, NOT_INITIALIZED = 3, NO_DEVICE = 100, NOT_PERMITTED = 800, UNKNOWN = 999 };

static char visible[16];

int cuInit(unsigned flags) {
	const char *result = getenv("STUB_CUDA_INIT"), *gpus = getenv("STUB_CUDA_GPUS"), *list = getenv("CUDA_VISIBLE_DEVICES");
	if (geteuid() == 0) return NOT_PERMITTED;
	if (result) return atoi(result);
	if (!gpus) gpus = "abcd";
	if (!list || getenv("STUB_CUDA_ALL")) list = "0,1,2,3";
	size_t n = 0;
	for (char *word = strtok(strdup(list), ","); word && n < sizeof visible - 1; word = strtok(NULL, ",")) {
		if (strncmp(word, "GPU-", 4) == 0) visible[n++] = word[4];
		else if ((size_t)atoi(word) < strlen(gpus)) visible[n++] = gpus[atoi(word)];
	}
	return n ? OK : NO_DEVICE;
}

int cuDeviceGetCount(int *count) {
	*count = strlen(visible);
	return *count ? OK : NOT_INITIALIZED;
}

int cuDeviceGet(int *device, int ordinal) {
	*device = visible[ordinal];
	return OK;
}

int cuDeviceGetUuid_v2(unsigned char *uuid, int device) {
	memset(uuid, 0, 16);
	uuid[0] = (device - 'a' + 0xa) << 4;
	return OK;
}

int cuGetErrorName(int result, const char **name) {
	*name = result == UNKNOWN ? "CUDA_ERROR_UNKNOWN" : NULL;
	return *name ? OK : INVALID_VALUE;
}
