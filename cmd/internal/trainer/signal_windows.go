package trainer

import "syscall"

// saveSignal never comes: Windows has no signal that asks a training for a checkpoint.
const saveSignal = syscall.Signal(10)
