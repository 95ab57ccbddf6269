package faults

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/lib/processes"
)

// holdings are what the daemons of a cluster hold together. Who leads holds more than the others, so only the sum stays.
type holdings struct {
	goroutines, files int
	each              []string // by node, for people
}

// String says it for people.
func (h holdings) String() string {
	return fmt.Sprintf("%d and %d (%s)", h.goroutines, h.files, strings.Join(h.each, ", "))
}

// holdings asks all nodes.
func (ck *checker) holdings(ctx context.Context) (holdings, error) {
	ck.l.HTTPClient().CloseIdleConnections()
	var sum holdings
	for _, m := range ck.l.Nodes {
		r, err := ck.l.ClientNoRetry(m).Replica(ctx)
		if err != nil {
			return sum, fmt.Errorf("get the replica status of %s: %w", m.Name, err)
		}
		files, err := os.ReadDir(proc.Of(m.Daemon().Process.Pid).Path("fd"))
		if err != nil {
			return sum, fmt.Errorf("count the open files of %s: %w", m.Name, err)
		}
		sum.each = append(sum.each, fmt.Sprintf("%s %d %d", m.Name, r.Goroutines, len(files)))
		sum.goroutines += r.Goroutines
		sum.files += len(files)
	}
	return sum, nil
}

// begin waits until the cluster is whole and takes note of what it holds.
func (ck *checker) begin(ctx context.Context) {
	ck.l.WaitHealthy(ctx)
	ck.warmUp(ctx)
	var err error
	ck.before, err = ck.holdings(ctx)
	ck.l.Must(err)
}

// warmUp asks every node many things at once that it must ask the leader for: the connections that nodes keep between
// themselves are there before they are counted.
func (ck *checker) warmUp(ctx context.Context) {
	var g sync.WaitGroup
	for _, m := range ck.l.Nodes {
		for range 24 {
			g.Go(func() {
				_, _, err := ck.l.Get(ctx, m, "/api/cluster?consistent=1")
				ck.l.Must(err)
			})
		}
	}
	ck.l.Wait(&g)
}

// noLeak is the second part of G8: within 30 s the nodes hold no more than before, but for 5 % or 5 each (times slack: pools between nodes fill and drain).
func (ck *checker) noLeak(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, healLimit, errors.New("timed out after 30 s"))
	defer cancel()
	var now holdings
	few := 5 * int(ck.slack) * len(ck.l.Nodes)
	err := processes.Until(ctx, "the nodes to release their goroutines and files", func() (_ bool, err error) {
		now, err = ck.holdings(ctx)
		if err != nil || notMore(ck.before.goroutines, now.goroutines, few) && notMore(ck.before.files, now.files, few) {
			return err == nil, err
		}
		return false, backoff.Sleep(ctx, 500*time.Millisecond)
	})
	if err != nil {
		return fmt.Errorf("G8: goroutines and open files of all nodes grew from %v to %v: %w", ck.before, now, err)
	}
	return nil
}

func notMore(before, after, few int) bool { return after <= before+max(before/20, few) }

// sameState is G6: at an equal index all copies of the state has one digest.
func (ck *checker) sameState(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, healLimit, errors.New("timed out after 30 s"))
	defer cancel()
	var wrong error
	err := processes.Until(ctx, "all nodes to reach the same index", func() (bool, error) {
		first, same, err := ck.compare(ctx)
		if err != nil {
			return false, backoff.Sleep(ctx, 100*time.Millisecond)
		}
		if same == nil {
			return true, nil
		}
		// An entry may have come between index and digest, so only a difference that stays is one.
		again, still, err := ck.compare(ctx)
		if err == nil && still != nil && again == first {
			wrong = still
			return true, nil
		}
		return false, nil
	})
	if err != nil {
		return fmt.Errorf("G6: %w", err)
	}
	return wrong
}

var errNotTogether = errors.New("the nodes are at different indexes")

// compare gives the index that all nodes are at, and what is wrong there.
func (ck *checker) compare(ctx context.Context) (index uint64, wrong, err error) {
	digest := ""
	for i, m := range ck.l.Nodes {
		r, err := ck.l.ClientNoRetry(m).Replica(ctx)
		if err != nil {
			return 0, nil, err
		}
		switch {
		case i == 0:
			index, digest = r.Index, r.Digest
		case r.Index != index:
			return 0, nil, errNotTogether
		case r.Digest != digest:
			wrong = fmt.Errorf("G6: at index %d the state digest of %s differs from that of %s", index, m.Name, ck.l.Nodes[0].Name)
		}
	}
	return index, wrong, nil
}

// noBrokenRule is G7 as far as it is seen from outside: no node has said that a rule of the state was broken, or crashed.
// The rules themselves are tested with the state.
func (ck *checker) noBrokenRule() error {
	var all []error
	for _, m := range ck.l.Nodes {
		text, err := os.ReadFile(m.LogFile())
		if err != nil {
			return fmt.Errorf("G7: %w", err)
		}
		lines := bufio.NewScanner(bytes.NewReader(text))
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			if line := lines.Text(); brokenRule(line) {
				all = append(all, fmt.Errorf("G7: %s logged: %s", m.Name, line))
			}
		}
		all = append(all, lines.Err())
	}
	return errors.Join(all...)
}

func brokenRule(line string) bool {
	return strings.Contains(strings.ToLower(line), "invariant") || strings.HasPrefix(line, "panic:") || strings.HasPrefix(line, "fatal error:")
}
