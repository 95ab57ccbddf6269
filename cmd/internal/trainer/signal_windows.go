package trainer

import "syscall"

// saveSignal is never delivered: Windows has no signal with which to request a checkpoint.
const saveSignal = syscall.Signal(10)
