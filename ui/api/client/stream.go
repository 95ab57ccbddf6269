package client

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
)

// errStreamDone is how a stream's reader says that it has all it wanted.
var errStreamDone = errors.New("stream is complete")

// Events hands each event after lastID (0: from now on) to fn and goes on after lost connections, until the context
// ends or fn gives an error.
func (c *Client) Events(ctx context.Context, lastID uint64, fn func(api.Event) error) error {
	return c.EventsOf(ctx, nil, lastID, fn)
}

// EventsOf is Events for a query, such as the topics or the project that one wants to hear of.
func (c *Client) EventsOf(ctx context.Context, query url.Values, lastID uint64, fn func(api.Event) error) error {
	q := call{method: http.MethodGet, path: "/api/events", query: query, accept: "text/event-stream"}
	if lastID > 0 {
		q.lastID = strconv.FormatUint(lastID, 10)
	}
	return c.stream(ctx, q, func(e rawEvent) error {
		if id, err := strconv.ParseUint(e.id, 10, 64); err == nil {
			lastID = id // an event without an ID leaves the reader where it was
		}
		return fn(api.Event{ID: lastID, Type: e.name, Data: e.data})
	})
}

// stream reads server-sent events and reconnects with the last ID until fn ends it, nobody answers, or ctx ends.
func (c *Client) stream(ctx context.Context, q call, fn func(rawEvent) error) error {
	for try := 0; ; try++ {
		resp, err := c.open(ctx, q)
		if err != nil {
			return err
		}
		var ours error // what fn said; everything else is the connection's
		err = readEvents(resp.Body, func(e rawEvent) error {
			try = 0
			if ours = fn(e); ours == nil && e.id != "" {
				q.lastID = e.id
			}
			return ours
		})
		resp.Body.Close()
		if ours != nil {
			return ours
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if errors.Is(err, errEventTooLong) {
			return err
		}
		c.current.Add(1) // it hung up: ask the next one first
		if err := backoff.Sleep(ctx, retryPause(try, true)); err != nil {
			return err
		}
	}
}

// rawEvent is one server-sent event.
type rawEvent struct {
	id   string
	name string
	data []byte
}

// maxEvent bounds one event in bytes, on both sides.
const maxEvent = 8 << 20

var errEventTooLong = errors.New("server-sent event is longer than 8 MiB")

// readEvents parses a stream of server-sent events until it ends; an unfinished event at the end is dropped.
func readEvents(r io.Reader, fn func(rawEvent) error) error {
	in := bufio.NewScanner(r)
	in.Buffer(make([]byte, 0, 64<<10), maxEvent)
	e, some := rawEvent{}, false
	for in.Scan() {
		line := in.Text()
		if line == "" {
			if some {
				if err := fn(e); err != nil {
					return err
				}
			}
			e, some = rawEvent{}, false
			continue
		}
		field, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch field {
		case "id":
			e.id = value
		case "event":
			e.name = value
		case "data":
			if some {
				e.data = append(e.data, '\n')
			}
			if len(e.data)+len(value) > maxEvent {
				return errEventTooLong
			}
			e.data, some = append(e.data, value...), true
		}
	}
	if errors.Is(in.Err(), bufio.ErrTooLong) {
		return errEventTooLong
	}
	return in.Err()
}
