package sched

// Travel is the former name of InputStatus.
type Travel = InputStatus
