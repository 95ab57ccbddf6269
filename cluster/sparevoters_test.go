package cluster

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyASpareVoterUnderLoadIsHeldUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSpareVoters()
		expect := func(story string, spare bool, want time.Duration) {
			t.Helper()
			began := time.Now()
			if s.took("b", spare); time.Since(began) != want {
				t.Errorf("%s: the pause is %v, want %v", story, time.Since(began), want)
			}
		}
		expect("the first entry after a rest", true, 0)
		expect("the commit needed it", false, 0)
		expect("the commit did not need it", true, sparePause)
		expect("nor did the next one", true, sparePause)
		var proposer sync.WaitGroup
		proposer.Go(func() { <-time.After(sparePause / 5); s.proposes("b") })
		expect("it proposes during its pause", true, sparePause/5)
		proposer.Wait()
		expect("it has just proposed", true, 0)
		<-time.After(proposerMemory)
		s.proposes("c")
		expect("after another rest", true, 0)
		expect("only another node proposes", true, sparePause)
	})
}
