package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"sync"
	"time"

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

// peers keeps connections for questions.
type peers struct {
	dial func(ctx context.Context, node string) (net.Conn, error)
	bulk *activity

	mu     sync.Mutex
	idle   map[string][]*link
	down   map[string]time.Time // who did not answer, and when
	closed bool
}

const (
	// dialPatience is how long a machine may take to answer before its copies are read.
	dialPatience = 3 * time.Second
	// downFor is how long a machine is not asked again that did not answer.
	downFor = 5 * time.Second
	maxIdle = 4
	idleFor = 5 * time.Second
)

// connect opens a connection of one's own.
func (p *peers) connect(ctx context.Context, node string) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, dialPatience)
	defer cancel()
	conn, err := p.dial(ctx, node)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.down[node] = time.Now()
		return nil, fmt.Errorf("connect to the archive of node %s: %w", node, err)
	}
	delete(p.down, node)
	return newLink(node, conn, p.bulk), nil
}

// isDown says whether a machine did not answer just now.
func (p *peers) isDown(node string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.down[node]) < downFor
}

// errUsedUp tells with that a connection has worked, and cannot be used again.
var errUsedUp = errors.New("the connection is no longer usable")

// with lends a connection for some questions. They may be asked a second time if an idle connection had died.
func (p *peers) with(ctx context.Context, node string, ask func(*link) error) error {
	for {
		l, used := p.takeIdle(node)
		if !used {
			var err error
			if l, err = p.connect(ctx, node); err != nil {
				return err
			}
		}
		stop := l.closeWith(ctx)
		err := ask(l)
		if !stop() {
			l.close()
			return errors.Join(context.Cause(ctx), err)
		}
		if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrInvalid) {
			p.putIdle(l)
			return err
		}
		l.close()
		if !used || errors.Is(err, errUsedUp) {
			return err
		}
	}
}

// ask puts one question.
func (p *peers) ask(ctx context.Context, node string, q question) (reply answer, err error) {
	err = p.with(ctx, node, func(l *link) (err error) { reply, err = l.ask(q); return err })
	return reply, err
}

func (p *peers) takeIdle(node string) (*link, bool) {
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

func (p *peers) putIdle(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle[l.node]) >= maxIdle {
		l.close()
		return
	}
	l.idleSince, p.idle[l.node] = time.Now(), append(p.idle[l.node], l)
}

// closeUnused closes the connections that nobody has needed for a while: each has buffers on both sides, and a node may have fifty peers.
func (p *peers) closeUnused() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for node, list := range p.idle {
		for len(list) > 0 && time.Since(list[0].idleSince) > idleFor {
			_ = list[0].close() // nothing was under way
			list = slices.Delete(list, 0, 1)
		}
		p.idle[node] = list
	}
}

func (p *peers) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, list := range p.idle {
		for _, l := range list {
			l.close()
		}
	}
	clear(p.idle)
}
