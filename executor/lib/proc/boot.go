package proc

import (
	"fmt"
	"os"
	"strings"
)

// BootIDVariable names the environment variable with which tests simulate a reboot for BootID.
const BootIDVariable = "CVLAB_TEST_BOOT_ID"

// BootID identifies the current boot, or is "" if that is unknown. Data that was written without a
// sync can be trusted only during the boot in which it was written.
func BootID() string {
	id := os.Getenv(BootIDVariable)
	if id == "" {
		id, _ = KernelBootID()
	}
	return id
}

// KernelBootID returns the kernel's boot ID, a UUID. It ignores BootIDVariable.
func KernelBootID() (string, error) {
	data, err := os.ReadFile(Root.Path("sys/kernel/random/boot_id"))
	if err != nil {
		return "", fmt.Errorf("read boot id: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}
