//go:build full

package archive

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"

	"github.com/deveronica/cvlab/cluster/archive/internal/capture"
	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// saving simulates a job that repeatedly saves under one name, and the worker that publishes the
// saved file.
type saving struct {
	*machine
	t         *testing.T
	dice      *rand.Rand
	size      int
	saved     int
	published map[uint64]string // content of each checkpoint in the state
	seq       uint64
	second    bool // hard links are supported
}

const (
	lastPT       = "checkpoints/last.pt"
	maxPublished = 8
)

func (s *saving) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func manifestOf(text string) string {
	return fmt.Sprintf(`{"version":1,"path":%q,"files":[{"path":%q,"size":%d,"sha256":"%x"}]}`, lastPT, lastPT, len(text), sha256.Sum256([]byte(text)))
}

// save replaces the last checkpoint with the next one.
func (s *saving) save() {
	s.saved++
	text := fmt.Appendf(nil, "%08d", s.saved)
	text = append(text, noise(byte(s.saved), s.size)...)
	s.write(s.t, lastPT+".part", string(text))
	s.must(os.Rename(s.path(lastPT+".part"), s.path(lastPT)))
}

// publish does what the worker does with a saved checkpoint: it links the files, reads them, and
// lists them in a manifest.
func (s *saving) publish() {
	text, err := os.ReadFile(s.path(lastPT))
	if os.IsNotExist(err) {
		return
	}
	s.must(err)
	s.seq++
	if s.second {
		kept := s.path(publish.KeptPath(s.seq, lastPT))
		s.must(os.MkdirAll(filepath.Dir(kept), 0o755))
		s.must(os.Link(s.path(lastPT), kept))
		if s.seq > 2 {
			s.must(os.RemoveAll(s.path(publish.KeptPath(s.seq-2, ""))))
		}
	}
	s.write(s.t, fmt.Sprintf("%s/checkpoint-%d.json", runs.Records, s.seq), manifestOf(string(text)))
	s.published[s.seq] = string(text)
	if s.seq > maxPublished {
		delete(s.published, s.seq-maxPublished)
		s.must(os.Remove(s.path(fmt.Sprintf("%s/checkpoint-%d.json", runs.Records, s.seq-maxPublished))))
	}
}

// copy makes the archive look at the run once, and waits until the result has reached a machine.
func (s *saving) copy(to string) {
	s.t.Helper()
	s.must(os.MkdirAll(s.path(""), 0o755))
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	cfg := s.service.Archiver.Config
	cfg.Observe = func(runs.Ref, runs.Activity) { cancel() }
	var watching sync.WaitGroup
	capture.New(cfg).Watch(ctx, s.run, &watching)
	watching.Wait()
	until(s.t, "the published snapshot", func() error {
		if got, want := s.lab.machines[to].best(s.run, snapshot.Published).Rev, s.best(s.run, snapshot.Published).Rev; got != want {
			return fmt.Errorf("checkpoint %d, want %d", got, want)
		}
		return nil
	})
}

// newestOn returns the number of the newest checkpoint that another machine could resume from,
// searching as that machine would.
func (s *saving) newestOn(m *machine) uint64 {
	for seq := s.seq; seq > 0 && s.published[seq] != ""; seq-- {
		if m.copied(s.run, fmt.Sprintf("%s/checkpoint-%d.json", runs.Records, seq), manifestOf(s.published[seq])) != nil {
			continue
		}
		for _, name := range []string{publish.KeptPath(seq, lastPT), lastPT} {
			if m.copied(s.run, name, s.published[seq]) == nil {
				return seq
			}
		}
	}
	return 0
}

// A job saves under one name faster than its checkpoints are published and copied, and its machine
// may crash at any moment. Once another machine has a complete checkpoint, it always has one, and
// never an older one than before.
func TestMachineDiesWhileCheckpointsAreReplaced(t *testing.T) {
	needs.Machine(t)
	l := newLab(t, 2, func(o *Options) { o.Patience = time.Hour })
	a, b := l.machines["a"], l.machines["b"]
	for seed := range uint64(50) {
		dice := rand.New(rand.NewPCG(seed, 1))
		// Unknown to the background loops.
		run := runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 100 + seed}, Experiment: 100 + seed, Attempt: 1, Node: a.id}
		s := &saving{machine: &machine{Archive: a.Archive, lab: l, id: a.id, dir: a.dir, run: run}, t: t, dice: dice, size: 1 << (10 + dice.IntN(11)), published: map[uint64]string{}, second: seed%5 > 0}
		had := uint64(0)
		copies := 0
		for step := range 20 {
			switch what := dice.IntN(10); {
			case what < 4:
				s.save()
			case what < 7:
				s.publish()
				if what == 6 {
					s.save() // modified just now
				}
			default:
				s.copy("b")
				copies++
				now := s.newestOn(b)
				if now < had {
					t.Errorf("seed %d, step %d: of checkpoints with %d bytes the other machine had number %d, and now has %d of %d", seed, step, s.size, had, now, s.seq)
				}
				had = max(had, now)
			}
		}
		if s.second && copies > 0 && s.seq > 0 {
			s.copy("b")
			if now := s.newestOn(b); now != s.seq {
				t.Errorf("seed %d: nothing is in the way, and the other machine has checkpoint %d of %d", seed, now, s.seq)
			}
		}
		s.must(os.RemoveAll(s.path("")))
	}
}

// A machine with many GPUs has more runs than are copied concurrently, and all of them write
// continuously. Every run is copied eventually.
func TestEveryRunIsCopied(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, nil)
	a, b := l.machines["a"], l.machines["b"]
	b.stop() // so that every run has a backlog at its restart
	list := []*machine{a}
	for i := range uint64(7) {
		run := runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 100 + i}, Experiment: 100 + i, Attempt: 1, Node: a.id}
		list = append(list, &machine{Archive: a.Archive, lab: l, id: a.id, dir: a.dir, run: run})
		l.mu.Lock()
		a.more = append(a.more, run)
		l.mu.Unlock()
	}
	for _, m := range list {
		m.write(t, "config.yaml", "lr: 1\n")
	}
	b.start()
	for _, m := range list {
		until(t, fmt.Sprintf("the copy of experiment %d", m.run.Experiment), func() error { return b.copied(m.run, "config.yaml", "lr: 1\n") })
	}
}
