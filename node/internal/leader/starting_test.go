package leader

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func TestALargeClusterStartsASweepInSteps(t *testing.T) {
	lead(t, func(t *testing.T, l *lab) {
		const machines = 3 * mostStarting
		l.must(&fsm.Grant{Access: fsm.Access{ID: "many", Kind: fsm.AccessJoin, Secret: []byte("fedcba9876543210fedcba9876543210"), Uses: machines}})
		var all []string
		for i := range machines {
			all = append(all, fmt.Sprint("more", i))
			l.must(&fsm.Admit{Access: "many", Node: fsm.Node{ID: all[i], Name: all[i], GPUs: []fsm.GPU{{UUID: "GPU-" + all[i], Memory: 24 << 30}}}})
			l.submit(gpuSpec())
		}
		l.report(all...)
		l.win(1)
		assigned := func(want int, when string) {
			t.Helper()
			l.reports(planAtMost+time.Millisecond, all...)
			if got := len(slices.Collect(l.state.View().Open(""))); got != want {
				t.Fatalf("%d attempts are open %s, want %d", got, when, want)
			}
		}
		assigned(mostStarting, "at first")
		l.must(&fsm.Start{Token: l.attempt(1).Token, Node: l.attempt(1).Node, BootID: "boot"})
		synctest.Wait()
		assigned(mostStarting+1, "after a start")
		l.reports(3*slowStart, all...)
		assigned(machines, "although the others fetch their code")
	})
}
