// Package dispatch connects the worker of each node to the leader: orders go to the worker, and
// lease renewals go to the leader.
package dispatch

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/worker"
)

// Orders streams start and stop orders from the leader to the worker of each node.
type Orders struct {
	State  *fsm.State
	Member peer.Leadership
	Peers  *peer.Client
	Logger *slog.Logger
}

// Mount registers the handler for other nodes' requests.
func (s *Orders) Mount(mux *http.ServeMux) { mux.HandleFunc("GET /orders", s.orders) }

// orders streams to a node what it is to start and to stop, as lines of JSON. It is fed by this machine's replica, which
// on the leader has every commit first; the asking node's own would have it a little later.
func (s *Orders) orders(w http.ResponseWriter, r *http.Request) {
	node := peer.From(r)
	out := json.NewEncoder(w)
	flush := http.NewResponseController(w)
	w.WriteHeader(http.StatusOK)
	if err := flush.Flush(); err != nil {
		return
	}
	sent := map[fsm.Token]fsm.Class{} // value: as what it is to be stopped, "" while it is to go on
	for {
		changed := s.State.Changed()
		orders := newOrders(s.State.View(), node, sent)
		for _, o := range orders {
			if err := out.Encode(o); err != nil {
				return
			}
		}
		if len(orders) > 0 {
			if err := flush.Flush(); err != nil {
				return
			}
		}
		select {
		case <-r.Context().Done():
			return
		case <-changed:
		case <-time.After(time.Until(time.Now().Truncate(orderKeepAlive).Add(orderKeepAlive))): // all streams with one wake-up
			// An empty line tells a dead connection from a quiet one.
			if _, err := io.WriteString(w, "\n"); err != nil || flush.Flush() != nil {
				return
			}
		}
	}
}

// orderKeepAlive is how often a quiet stream says that it lives; the reader gives up after three.
const orderKeepAlive = 2 * time.Second

// newOrders gives what has not been sent to the node yet, and notes it as sent.
func newOrders(v fsm.View, node string, sent map[fsm.Token]fsm.Class) []worker.Order {
	var orders []worker.Order
	open := map[fsm.Token]bool{}
	for a := range v.Open(node) {
		open[a.Token] = true
		e := v.Experiment(a.Experiment)
		if e == nil {
			continue
		}
		_, stop := e.Stop(a)
		if before, known := sent[a.Token]; known && before == stop {
			continue
		}
		sent[a.Token] = stop
		if a.State == fsm.AttemptAssigned || stop != "" {
			orders = append(orders, worker.Order{Attempt: *a, Experiment: *e, Spec: *v.Spec(e)})
		}
	}
	maps.DeleteFunc(sent, func(t fsm.Token, _ fsm.Class) bool { return !open[t] })
	return orders
}

// Follow keeps a stream from the leader open and passes its orders on until ctx ends.
func (s *Orders) Follow(ctx context.Context, orders chan<- worker.Order) error {
	for ctx.Err() == nil {
		changed := s.Member.LeaderChanged()
		id, known := s.Member.Leader()
		if !known || id == s.Member.ID() {
			// The leader's own replica is as early as its stream would be.
			_ = chans.Wait(ctx, changed) // the loop checks ctx
			continue
		}
		err := s.readOrders(ctx, id, changed, orders)
		s.Logger.DebugContext(ctx, "the order stream from the leader closed", "leader", id, "error", err)
		chans.WaitUpTo(ctx, changed, 100*time.Millisecond)
	}
	return ctx.Err()
}

// readOrders reads one stream until it breaks, falls silent, or another node leads.
func (s *Orders) readOrders(ctx context.Context, leader string, changed <-chan struct{}, orders chan<- worker.Order) error {
	g, ctx := errgroup.WithContext(ctx)
	silence := time.NewTimer(3 * orderKeepAlive)
	defer silence.Stop()
	g.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
			return errors.New("the leader may have changed")
		case <-silence.C:
			return errors.New("the order stream from the leader timed out")
		}
	})
	g.Go(func() error {
		resp, err := s.Peers.Get(ctx, leader, "/orders", nil)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		lines := bufio.NewReader(resp.Body)
		for {
			line, err := lines.ReadBytes('\n')
			if err != nil {
				return fmt.Errorf("read orders: %w", err)
			}
			silence.Reset(3 * orderKeepAlive)
			if len(bytes.TrimSpace(line)) == 0 {
				continue
			}
			var o worker.Order
			if err := json.Unmarshal(line, &o); err != nil {
				return fmt.Errorf("read orders: %w", err)
			}
			select {
			case orders <- o:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
	return g.Wait()
}
