// Package leaks fails a package's tests if they leave goroutines running.
package leaks

import (
	"fmt"
	"os"
	"time"

	"go.uber.org/goleak"
)

// timeout is how long a goroutine may take to end. Some libraries return before theirs have ended,
// as memberlist does during a probe, and goleak alone waits for less than half a second.
const timeout = 30 * time.Second

// endless lists the functions in which a goroutine of a stopped node may block by design. The
// node's process exits in these cases, but that of a test does not.
var endless = []string{
	// Raft never resolves a future that is still queued when it shuts down, and offers no other way
	// to wait for one. The caller of await has returned.
	"github.com/deveronica/cvlab/cluster/internal/consensus.(*Node).await.func1",
	// A read of a damaged log never returns, because raft would panic.
	"github.com/deveronica/cvlab/cluster/raftlog.(*ChecksummedLog).guard",
}

// Verify returns the tests' exit code, or 1 if they have passed but left goroutines running. Call
// it last in TestMain:
//
//	os.Exit(leaks.Verify(m.Run()))
func Verify(code int) int {
	if code != 0 {
		return code
	}
	if err := find(timeout); err != nil {
		fmt.Fprintln(os.Stderr, "the tests passed, but", err)
		return 1
	}
	return 0
}

// find returns an error that lists the goroutines that are still running after the timeout.
func find(timeout time.Duration) error {
	var ignore []goleak.Option
	for _, name := range endless {
		ignore = append(ignore, goleak.IgnoreAnyFunction(name))
	}
	deadline := time.Now().Add(timeout)
	for {
		if err := goleak.Find(ignore...); err == nil || !time.Now().Before(deadline) {
			return err
		}
	}
}
