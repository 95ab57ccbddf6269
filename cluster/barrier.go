package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
)

// reads makes reads of the local replica linearizable.
type reads struct {
	id        string
	life      *life
	replica   *consensus.Replica
	stall     *stall
	barriers  *barriers
	forward   *forwarder
	leader    *consensus.Leadership
	diagnosis *diagnosis
}

// Barrier returns once this node's replica has everything that was committed, by anybody, before the call: a View taken
// afterwards is linearizable. It works on any node while there is a leader; errors are those of Propose.
//
// The leader proves that it still leads by committing an entry of its term. Raft's VerifyLeader would be cheaper, but
// it counts the answers of non-voters.
func (re *reads) Barrier(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, proposeLimit)
	defer cancel()
	began := time.Now()
	for {
		news := re.leader.Changed()
		index, err := re.readIndex(ctx, 0)
		if err == nil {
			return re.replica.WaitIndex(ctx, index)
		}
		if errors.Is(err, ErrStopped) || errors.Is(err, ErrStalled) {
			return err
		}
		if gone := re.diagnosis.givesUp(err, began); gone != nil {
			return gone
		}
		select {
		case <-ctx.Done():
			return err
		case <-re.life.stopping:
			return ErrStopped
		case <-news:
		case <-time.After(longestPause):
		}
	}
}

// readIndex gives a log index that covers every change answered before the call.
func (re *reads) readIndex(ctx context.Context, hops int) (uint64, error) {
	if ctx.Err() != nil {
		return 0, ErrNoLeader
	}
	if re.leader.IsLeader() {
		if err := re.stall.reason(); err != nil {
			return 0, err // a barrier would only add to the entries that wait
		}
		bound, unbind := re.stall.bind(ctx)
		defer unbind()
		if err := re.barriers.wait(bound); err != nil {
			return 0, cmp.Or(re.stall.reason(), err)
		}
		return re.replica.State.Index(), nil
	}
	leader, known := re.leader.Leader()
	if !known || leader == re.id || hops >= maxHops {
		return 0, ErrNoLeader
	}
	a, err := re.forward.call(ctx, leader, forwardRequest{Op: opBarrier, Hops: hops + 1})
	return a.Index, err
}

// barriers lets all readers that wait share one entry: those that came before it was sent share it, those that came
// later share the next.
type barriers struct {
	commit func() error

	mu      sync.Mutex
	closed  bool
	running bool
	next    *round
	wg      sync.WaitGroup
}

type round struct {
	done chan struct{}
	err  error
}

// join enters the next round and starts the rounds if none is under way.
func (b *barriers) join() *round {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		r := &round{done: make(chan struct{}), err: ErrStopped}
		close(r.done)
		return r
	}
	if b.next == nil {
		b.next = &round{done: make(chan struct{})}
	}
	if !b.running {
		b.running = true
		b.wg.Go(b.run)
	}
	return b.next
}

// close starts no more rounds and waits for those under way.
func (b *barriers) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.wg.Wait()
}

func (b *barriers) run() {
	for {
		b.mu.Lock()
		r := b.next
		b.next = nil
		if r == nil {
			b.running = false
			b.mu.Unlock()
			return
		}
		b.mu.Unlock()
		r.err = b.commit()
		close(r.done)
	}
}

func (b *barriers) wait(ctx context.Context) error {
	r := b.join()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return fmt.Errorf("%w: wait for barrier: %w", ErrNotApplied, context.Cause(ctx))
	}
}

// commitBarrier commits one entry that changes nothing.
func commitBarrier(node *consensus.Node, stall *stall, life *life) error {
	if life.isStopping() {
		return ErrStopped
	}
	ctx, cancel := context.WithTimeout(context.Background(), proposeLimit)
	defer cancel()
	stall.applying.Add(1)
	defer stall.applying.Add(-1)
	if err := node.Barrier(ctx); err != nil {
		return fmt.Errorf("%w: barrier: %w", ErrNotApplied, err)
	}
	return nil
}
