package fsm

// Former names that fsm/sched and fsm/spec still use.
const (
	VersionOfStalls      = Version4
	VersionOfScheduling  = Version7
	VersionOfResources   = Version17
	VersionOfSlicing     = Version17
	VersionOfDataChanges = Version18
)
