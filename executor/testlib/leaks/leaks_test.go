package leaks

import (
	"strings"
	"testing"
	"time"
)

func block(release <-chan struct{}) { <-release }

func TestFindReportsAGoroutineUntilItEnds(t *testing.T) {
	release := make(chan struct{})
	go block(release)
	if err := find(0); err == nil || !strings.Contains(err.Error(), "leaks.block") {
		t.Errorf("find returned %v, want the blocked goroutine", err)
	}
	// The goroutine outlasts goleak's own retries.
	time.AfterFunc(time.Second, func() { close(release) })
	if err := find(timeout); err != nil {
		t.Error(err)
	}
}

func TestVerifyKeepsAFailure(t *testing.T) {
	if got := Verify(3); got != 3 {
		t.Errorf("Verify(3) = %d", got)
	}
}
