package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

// silence is how long a server may say nothing before another one is asked beside it.
const silence = time.Second

// reply is the outcome of a try, or of its request to one server.
type reply struct {
	server int32
	turn   int // in this try, from 0
	resp   *http.Response
	err    error
	unsure bool // a write may have been applied in spite of err
}

// pending is a request to one server.
type pending struct {
	end  context.CancelFunc
	sent atomic.Bool
}

// ask makes one try. A server that says nothing for a second may be gone, so one more is asked
// beside it, and the first answer counts. The key makes it harmless if both apply a write.
func (c *Client) ask(ctx context.Context, try int, q call, body []byte) reply {
	send := func(ctx context.Context, turn int, sent *atomic.Bool) reply {
		server, e := c.server(try + turn)
		resp, err := c.tryOnce(ctx, e, q, body, sent)
		unsure := err != nil && q.writes() && sent.Load()
		if refusal, ok := errors.AsType[*api.Error](err); ok {
			unsure = refusal.OutcomeUnknown()
		}
		return reply{server, turn, resp, err, unsure}
	}
	most := len(c.Servers)
	if q.once || most == 1 { // nobody else can be asked, so no goroutine is needed
		return send(ctx, 0, new(atomic.Bool))
	}
	replies := make(chan reply, most)
	var asked []*pending
	next := time.NewTimer(0)
	defer next.Stop()
	for received := 0; ; {
		select {
		case <-next.C:
			turn := len(asked)
			ctx, end := context.WithCancel(ctx)
			p := &pending{end: end}
			asked = append(asked, p)
			go func() { replies <- send(ctx, turn, &p.sent) }()
			if len(asked) < most {
				next.Reset(silence)
			}
		case r := <-replies:
			received++
			// The first server may be slow only because it waits for the same dead machine.
			if e, ok := errors.AsType[net.Error](r.err); ok && e.Timeout() && r.turn > 0 && !asked[r.turn].sent.Load() {
				continue
			}
			return settle(r, q, asked, replies, len(asked)-received)
		}
	}
}

// settle returns the outcome of a try whose first reply is r, once the remaining replies have
// arrived. It cancels their requests, except that the rejection of a write waits for the servers
// that have received it, because one of them may apply it. A response's context ends with its body.
func settle(r reply, q call, asked []*pending, replies <-chan reply, remaining int) reply {
	refusal, refused := errors.AsType[*api.Error](r.err)
	rejected := q.writes() && refused && refusal.Status != http.StatusServiceUnavailable
	awaited := make([]bool, len(asked))
	for turn, p := range asked {
		awaited[turn] = rejected && p.sent.Load()
	}
	endRest := func() {
		for turn, p := range asked {
			if !awaited[turn] && (r.err != nil || turn != r.turn) {
				p.end()
			}
		}
	}
	for range remaining {
		endRest()
		switch other := <-replies; {
		case other.err != nil:
			r.unsure = r.unsure || other.unsure
		case awaited[other.turn]:
			r = other
			clear(awaited)
		default:
			r.unsure = q.writes()
			other.resp.Body.Close()
		}
	}
	clear(awaited)
	endRest()
	if r.err == nil {
		r.resp.Body = &endingBody{r.resp.Body, asked[r.turn].end}
	}
	return r
}

// endingBody ends the request's context when the answer was read.
type endingBody struct {
	io.ReadCloser
	end context.CancelFunc
}

func (b *endingBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}
