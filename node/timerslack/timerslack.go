// Package timerslack lets the kernel wake this program's sleeping threads up to a millisecond late. Importing it is all that is needed.
//
// While a Go program works, a thread of the runtime wakes every 20 µs. In a node that starts short jobs, that takes a quarter of the
// processor time on a virtual machine. Only a privileged process may change the slack of another thread, so it is set before the runtime
// starts, and the threads inherit it. That needs cgo; a build without it keeps the usual slack.
//
// Child processes inherit it, too. The supervisor therefore gives each job the usual slack.
package timerslack
