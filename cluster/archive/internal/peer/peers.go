// Package peer finds the archives of other machines and defines the protocol between them.
package peer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Cluster is what an archive needs to know of its cluster.
type Cluster interface {
	// Peers gives the other members.
	Peers() []Peer
	// Dial opens a connection to another member's archive, by its ID.
	Dial(ctx context.Context, node string) (net.Conn, error)
	// Running gives the runs that this machine runs now.
	Running() []runs.Ref
	// Made gives those that have ended and have files, of experiments that changed after a log index, and the index as of now. 0 gives all.
	Made(after uint64) (ended []runs.Ref, now uint64)
	// Deleted says that the files of a run were deleted: nothing of it is read, kept or copied any more.
	Deleted(run runs.Ref) bool
	// Over says whether a run has ended, wherever it ran.
	Over(run runs.Ref) bool
	// Changed gives a channel that is closed when runs may have begun or ended. Take it before asking.
	Changed() <-chan struct{}
}

// Pool keeps connections for questions.
type Pool struct {
	dial func(ctx context.Context, node string) (net.Conn, error)

	mu     sync.Mutex
	idle   map[string][]*Link
	down   map[string]time.Time // who did not answer, and when
	closed bool
}

const (
	// dialPatience is how long a machine may take to answer before its copies are read.
	dialPatience = 3 * time.Second
	// downFor is how long a machine is not asked again that did not answer.
	downFor = 5 * time.Second
	// maxIdle covers all loops that use connections at once.
	maxIdle = 8
	IdleFor = 5 * time.Second
)

// connect opens a connection of one's own.
func (p *Pool) connect(ctx context.Context, node string) (*Link, error) {
	limited, cancel := context.WithTimeout(ctx, dialPatience)
	defer cancel()
	conn, err := p.dial(limited, node)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		if ctx.Err() == nil { // an impatient caller says nothing about the machine
			p.down[node] = time.Now()
		}
		return nil, fmt.Errorf("connect to the archive of node %s: %w", node, err)
	}
	delete(p.down, node)
	return NewLink(node, conn), nil
}

// IsDown says whether a machine did not answer just now.
func (p *Pool) IsDown(node string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.down[node]) < downFor
}

// ErrUsedUp tells with that a connection has worked, and cannot be used again.
var ErrUsedUp = errors.New("the connection is no longer usable")

// With lends a connection for some questions. They may be asked a second time if an idle connection had died.
func (p *Pool) With(ctx context.Context, node string, ask func(*Link) error) error {
	for {
		l, used := p.takeIdle(node)
		if !used {
			var err error
			if l, err = p.connect(ctx, node); err != nil {
				return err
			}
		}
		stop := l.CloseWith(ctx)
		err := p.probe(l)
		if err == nil {
			err = ask(l)
		}
		l.Patience = 0
		if !stop() {
			l.Close()
			return errors.Join(context.Cause(ctx), err)
		}
		if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrInvalid) || errors.Is(err, ErrAbsent) {
			p.putIdle(l)
			return err
		}
		l.Close()
		if !used || errors.Is(err, ErrUsedUp) || errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// Ask puts one question.
func (p *Pool) Ask(ctx context.Context, node string, q Request) (reply Response, err error) {
	err = p.With(ctx, node, func(l *Link) (err error) { reply, err = l.Ask(q); return err })
	return reply, err
}

func (p *Pool) takeIdle(node string) (*Link, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := p.idle[node]
	if len(list) == 0 {
		return nil, false
	}
	l := list[len(list)-1]
	p.idle[node] = list[:len(list)-1]
	return l, true
}

func (p *Pool) putIdle(l *Link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle[l.Node]) >= maxIdle {
		l.Close()
		return
	}
	l.idleSince, p.idle[l.Node] = time.Now(), append(p.idle[l.Node], l)
}

// CloseUnused closes the connections that nobody has needed for a while: each has buffers on both sides, and a node may have fifty peers.
func (p *Pool) CloseUnused() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for node, list := range p.idle {
		for len(list) > 0 && time.Since(list[0].idleSince) > IdleFor {
			_ = list[0].Close() // nothing was under way
			list = slices.Delete(list, 0, 1)
		}
		p.idle[node] = list
	}
}

// Close closes all idle connections.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, list := range p.idle {
		for _, l := range list {
			l.Close()
		}
	}
	clear(p.idle)
}

// Snapshot sends a request that is answered with a snapshot of the run in it.
func (l *Link) Snapshot(q Request) (*snapshot.Snapshot, error) {
	data, err := l.AskData(q, FrameData)
	if err != nil {
		return nil, err
	}
	s, err := snapshot.Decode(data)
	if err == nil && s.Run != q.Run {
		return nil, fmt.Errorf("receive from node %s: %w", l.Node, store.ErrDamaged)
	}
	return s, err
}

// probe checks that the machine of a new or idle connection responds. Otherwise a request
// would wait for its whole timeout, which may be minutes.
func (p *Pool) probe(l *Link) error {
	if time.Since(l.idleSince) < 10*time.Millisecond {
		return nil
	}
	l.Patience = dialPatience
	_, err := l.Ask(Request{Ask: AskTailed})
	if l.Patience = 0; errors.Is(err, os.ErrDeadlineExceeded) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.down[l.Node] = time.Now()
	}
	return err
}
