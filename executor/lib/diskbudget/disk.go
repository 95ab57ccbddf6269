package diskbudget

// Disk is a measurement of the file system, in bytes.
type Disk struct {
	Total int64
	Free  int64 // for ordinary users
	// Floor is the free space below which the machine accepts no runs. Only a Budget sets it.
	Floor int64
	// Inodes and FreeInodes count files. They are 0 on a file system without a limit.
	Inodes, FreeInodes int64
	// Type is the file system's magic number; see statfs(2).
	Type int64
}

// A Meter stands in for Measure in tests. A nil Meter measures the real file system.
type Meter func(path string) (Disk, error)
