// Package bootid identifies the current boot of the machine. Data that was written without a sync
// can be trusted only during the boot in which it was written.
package bootid

import (
	"os"
	"strings"
)

// TestVariable names the environment variable with which tests simulate a reboot.
const TestVariable = "CVLAB_TEST_BOOT_ID"

// Current returns the kernel's boot ID, a UUID, or "" if it is unknown.
func Current() string {
	if id := os.Getenv(TestVariable); id != "" {
		return id
	}
	text, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text))
}
