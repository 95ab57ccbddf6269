package proc

import "syscall"

// UID returns the owner of a process, or false if the process does not exist or is hidden.
func (d Dir) UID() (uid int, exists bool) {
	var st syscall.Stat_t
	err := syscall.Stat(string(d), &st)
	return int(st.Uid), err == nil
}
