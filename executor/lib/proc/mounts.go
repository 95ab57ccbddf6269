package proc

// Mount is a mounted file system.
type Mount struct {
	Point   string
	Root    string // the directory of the file system that appears at Point
	Type    string
	Options string // of the file system, separated by commas
	Shared  bool   // mounts below it propagate to other namespaces
	Slave   bool   // it receives the mounts of another namespace
}
