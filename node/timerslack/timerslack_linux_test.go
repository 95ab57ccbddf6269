//go:build cgo

package timerslack

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestThreadsHaveAMillisecondOfSlack(t *testing.T) {
	if slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || slack != 1_000_000 {
		t.Errorf("the slack is %d ns, %v", slack, err)
	}
}
