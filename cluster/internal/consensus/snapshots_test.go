package consensus

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

func TestSnapshotsFollowLargeSweepsAndLeaveTimeBetweenThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
		defer stop()
		began := time.Now()
		sweep := replayWork(make([]byte, 50_000), fsm.Result{Experiments: make([]uint64, fsm.MaxBatch)})
		work := func() int64 {
			if time.Since(began) < 30*time.Second {
				return sweep
			}
			return 3 * sweep
		}
		var made []time.Duration
		snapshotWhenDue(ctx, work, func() {
			made = append(made, time.Since(began))
			<-time.After(2 * time.Second)
		})
		if want := []time.Duration{40*time.Second + burstLook, 102*time.Second + 2*burstLook, 164*time.Second + 3*burstLook}; !slices.Equal(made, want) {
			t.Errorf("snapshots after %v, want %v", made, want)
		}
	})
}

func TestASnapshotWaitsForTheEndOfAShortBurst(t *testing.T) {
	for burstEnds, want := range map[time.Duration]time.Duration{22 * time.Second: 22*time.Second + burstLook, time.Hour: 25 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			began := time.Now()
			snapshotWhenDue(ctx, func() int64 { return 2 * min(time.Since(began), burstEnds).Milliseconds() }, stop)
			if made := time.Since(began); made != want {
				t.Errorf("with a burst until %v the snapshot is made after %v, want %v", burstEnds, made, want)
			}
		})
	}
}
