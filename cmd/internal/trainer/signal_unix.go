//go:build unix

package trainer

import "syscall"

// saveSignal requests a checkpoint from a training run.
const saveSignal = syscall.SIGUSR1
