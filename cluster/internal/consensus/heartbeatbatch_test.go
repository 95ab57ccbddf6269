package consensus

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestHeartbeatsLeaveTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &heartbeatBatch{every: 200 * time.Millisecond}
		began := time.Now()
		b.wait()
		if d := time.Since(began); d != 0 {
			t.Errorf("the first one waited %v", d)
		}
		var all sync.WaitGroup
		for _, after := range []time.Duration{60, 90, 199} {
			all.Go(func() {
				<-time.After(after * time.Millisecond)
				b.wait()
				if d := time.Since(began); d != 200*time.Millisecond {
					t.Errorf("one that came after %d ms left after %v", after, d)
				}
			})
		}
		all.Wait()
		<-time.After(time.Second)
		again := time.Now()
		b.wait()
		if d := time.Since(again); d != 0 {
			t.Errorf("waited %v although the last one is long over", d)
		}
	})
}
