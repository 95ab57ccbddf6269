//go:build full

package session

import (
	"strings"
	"testing"
	"time"
)

func TestHeartbeatsAreNotActivity(t *testing.T) {
	var report strings.Builder
	a := &activity{report: &report}
	now := time.Unix(1e9, 0)
	for range 720 { // an hour of an idle editor
		now = now.Add(5 * time.Second)
		a.transfer(now, 80)
	}
	if report.Len() != 0 {
		t.Fatalf("heartbeats caused %d reports", report.Len())
	}
	for range 20 { // typing in that editor
		now = now.Add(time.Second)
		a.transfer(now, 300)
	}
	if report.Len() != 1 {
		t.Fatalf("typing caused %d reports, want 1", report.Len())
	}
	for range 1000 { // a second of terminal output
		now = now.Add(time.Millisecond)
		a.use(now)
	}
	if report.Len() != 11 {
		t.Errorf("%d reports in all, want 11", report.Len())
	}
}
