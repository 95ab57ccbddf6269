package replicasync

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/fsm"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		os.Exit(leaks.Verify(m.Run()))
	}
}

// follower is a server that has no leadership to hand over.
type follower struct{ Raft }

func (follower) HandOver(context.Context) error { return nil }

// A replica that was outvoted stays suspect and retains the state that differed.
func TestPowerLossDuringAReplicaRepair(t *testing.T) {
	disk := powerloss.New(t)
	if err := atomicfile.MkdirAll(consensus.Dir(disk.Dir), 0o700); err != nil {
		t.Fatal(err)
	}
	s := &Syncer{Dir: disk.Dir, Log: slog.New(slog.DiscardHandler), Raft: follower{}, Replica: consensus.NewReplica()}
	err := s.repair(t.Context(), &consensus.Mark{View: s.Replica.State.View()}, nil, "")
	if err == nil && len(s.savedStates()) == 0 { // before the first entry there is nothing to save
		err = s.save(s.Replica.State.View())
	}
	if err != nil {
		t.Error(err)
	}
	for _, path := range append(s.savedStates(), s.differsFile()) {
		disk.WantDurable(strings.TrimPrefix(path, disk.Dir))
	}
}

// Release e41a3922 decodes frames strictly.
func TestDigestFramesAreThoseOfEarlierReleases(t *testing.T) {
	for want, frame := range map[string]any{`{"at":7}`: replicaRequest{At: 7}, `{"digest":"ab"}`: replicaResponse{Digest: "ab"}} {
		var b bytes.Buffer
		if err := mesh.WriteFrame(&b, frame); err != nil {
			t.Fatal(err)
		}
		var got json.RawMessage
		if err := mesh.ReadFrame(&b, maxFrame, &got); err != nil || string(got) != want {
			t.Errorf("got %s (%v), want %s", got, err, want)
		}
	}
}

func TestASilentPeerIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer here.Close()
		defer there.Close()
		var peer sync.WaitGroup
		peer.Go(func() { _, _ = there.Write([]byte("half of a replica")) })
		begun := time.Now()
		if _, err := consensus.ReadState(steadyReader{here}, 1, ""); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a silent peer gave %v", err)
		}
		if took := time.Since(begun); took != replicaSilence {
			t.Errorf("waited for %v, want %v", took, replicaSilence)
		}
		peer.Wait()
	})
}

func TestOnlyTheNewestDifferingStatesAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Syncer{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler)}
		var written []string
		for range keptStates + 2 {
			time.Sleep(time.Minute)
			if err := s.save(fsm.New().View()); err != nil {
				t.Fatal(err)
			}
			written = append(written, s.status.file)
		}
		if got := s.savedStates(); !slices.Equal(got, written[2:]) {
			t.Errorf("kept %v of %v", got, written)
		}
	})
}
