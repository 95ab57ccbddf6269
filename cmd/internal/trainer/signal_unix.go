//go:build unix

package trainer

import "syscall"

// saveSignal asks a training for a checkpoint.
const saveSignal = syscall.SIGUSR1
