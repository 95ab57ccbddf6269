package consensus

import "testing"

func TestTheHeartbeatGateHoldsTheMainLoop(t *testing.T) {
	g := newHeartbeatGate()
	unexpected := func() bool { t.Error("a heartbeat passed the shut gate"); return true }
	_, retry := g.try(unexpected)
	shut := g.openUntil()
	select {
	case <-retry:
	default:
		t.Error("a waiting heartbeat was not woken")
	}
	handled, _ := g.try(func() bool {
		if g.mu.TryLock() {
			t.Error("the gate can shut between the check of a heartbeat and its handling")
			g.mu.Unlock()
		}
		return true
	})
	if !handled {
		t.Error("a heartbeat did not pass the open gate")
	}
	shut()
	g.try(unexpected)
}
