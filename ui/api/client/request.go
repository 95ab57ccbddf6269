package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// staleOf returns what the headers of a response say about stale data, or nil if it is current.
func staleOf(h http.Header) *api.Stale {
	text := h.Get(api.HeaderWaitsFor)
	if text == "" {
		return nil
	}
	ms, _ := strconv.ParseInt(h.Get(api.HeaderAge), 10, 64)
	return &api.Stale{Node: h.Get(api.HeaderNode), Age: time.Duration(ms) * time.Millisecond, WaitsFor: text}
}

// call is one request of a Client.
type call struct {
	method string
	path   string // not escaped, and without a query
	name   string // a last path element that may contain slashes; not escaped
	query  url.Values
	body   any     // nil for none
	key    string  // idempotency key; writes get one when it is empty
	ask    string  // the kinds of confirmation that the user can give
	follow bool    // set if the user follows the submitted runs
	accept string  // empty: JSON
	lastID string  // Last-Event-ID of a stream
	from   int64   // first byte wanted
	seen   uint64  // the log index that the response must reflect
	out    any     // receives the JSON response; nil discards it
	index  *uint64 // receives the X-Cvlab-Index of a change
	once   bool    // never repeat it after it may have been applied
}

func (q *call) writes() bool { return q.method != http.MethodGet }

func (q *call) submits() bool {
	_, is := q.out.(*api.Added)
	return is
}

// Get requests a path of the API and decodes the response.
func Get[T any](ctx context.Context, c *Client, path string, query url.Values) (T, error) {
	return answer[T](ctx, c, call{method: http.MethodGet, path: path, query: query})
}

// GetSince is like Get, but the node must have applied the log up to an index, such as the ID of an
// event.
func GetSince[T any](ctx context.Context, c *Client, path string, query url.Values, seen uint64) (T, error) {
	return answer[T](ctx, c, call{method: http.MethodGet, path: path, query: query, seen: seen})
}

// answer makes a request whose response is a T.
func answer[T any](ctx context.Context, c *Client, q call) (out T, err error) {
	q.out = &out
	err = c.do(ctx, q)
	return out, err
}

// do makes a request with retries, and decodes the response into q.out.
func (c *Client) do(ctx context.Context, q call) error {
	resp, err := c.open(ctx, q)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if q.index != nil {
		*q.index, _ = strconv.ParseUint(resp.Header.Get(api.HeaderIndex), 10, 64)
	}
	if q.out == nil {
		_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, maxAnswer))
	} else {
		err = decodeAnswer(resp.Body, q.out)
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("read response from %s: %w", q.path, err)
	if q.submits() { // it is queued, and a repeat returns its experiments
		return c.giveUp(ctx, q, err, true)
	}
	return err
}

// maxAnswer is the size limit of a response. A list of 10,000 experiments takes about 10 MB.
const maxAnswer = 256 << 20

// open repeats a request until a server gives a final response. It returns an error unless that has
// a 2xx status.
func (c *Client) open(ctx context.Context, q call) (*http.Response, error) {
	body, err := encodeBody(q.body)
	if err != nil {
		return nil, err
	}
	if q.writes() && q.key == "" {
		q.key = rand.Text()
	}
	began := time.Now()
	answered, unsure := false, false
	for try := 0; ; try++ {
		got := c.ask(ctx, try, q, body)
		if got.err == nil {
			stale := staleOf(got.resp.Header)
			if stale != nil && try < len(c.Servers)-1 {
				got.resp.Body.Close() // another machine may have a leader
				continue
			}
			if stale == nil {
				c.current.Store(got.server)
			}
			c.tellStale(stale)
			return got.resp, nil
		}
		err := got.err
		unsure = unsure || got.unsure
		var refusal *api.Error
		if errors.As(err, &refusal) {
			answered = true
			if refusal.Status != http.StatusServiceUnavailable {
				c.tellStale(refusal.Stale)
				if unsure && q.submits() { // another server may still queue it
					err = c.giveUp(ctx, q, err, unsure)
				}
				return nil, err
			}
			if refusal.Scan != nil {
				if c.OnSnapshot != nil {
					if err := c.OnSnapshot(ctx, *refusal.Scan); err != nil {
						return nil, err
					}
				}
				began = time.Now() // a snapshot may take minutes
			}
		}
		patience := c.retryFor
		if !answered && !unsure {
			patience /= 3
		}
		pause := retryPause(try/len(c.Servers), (try+1)%len(c.Servers) == 0)
		mustNotRepeat := unsure && q.once
		if mustNotRepeat || ctx.Err() != nil || time.Since(began)+pause > patience || backoff.Sleep(ctx, pause) != nil {
			if refusal != nil {
				c.tellStale(refusal.Stale)
			}
			return nil, c.giveUp(ctx, q, err, unsure)
		}
	}
}

// giveUp returns the error after the last try. unsure is set if a try may have been applied.
func (c *Client) giveUp(ctx context.Context, q call, err error, unsure bool) error {
	var refusal *api.Error
	switch {
	case unsure:
		var cause any = err
		if errors.As(err, &refusal) && refusal.Codes.Cause("detail") == api.CauseUnchanged {
			cause = refusal.Codes.Of("detail", refusal.Detail).Recode("api.last_refusal", "reason") // an earlier try may have changed something
		}
		hint := message.New("api.check_and_repeat")
		if q.submits() { // only their commands have --key
			hint = message.New("api.repeat_with_flag", "key", q.key)
		}
		e := api.NewOutcomeUnknown(q.key, message.New("api.outcome_unconfirmed", "error", cause))
		e.Hint = e.Codes.Say("hint", hint)
		e.RetryAfter = 0
		return e
	case errors.As(err, &refusal):
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("%s %s: %w", q.method, q.path, context.Cause(ctx))
	}
	return api.Unreachable(c.names(), err)
}

func (c *Client) names() string {
	names := make([]string, 0, len(c.Servers))
	for _, s := range c.Servers {
		names = append(names, s.base.String())
	}
	return strings.Join(names, ", ")
}

// retryPause returns the pause before the next try. There is none until the last server of a round
// has failed. It then grows from about 10 ms to half a second.
func retryPause(round int, last bool) time.Duration {
	if !last {
		return 0
	}
	d := min(10*time.Millisecond<<min(round, 6), 500*time.Millisecond)
	return d/2 + mathrand.N(d)
}

// tryOnce sends a request to one server. It sets sent if the request may have arrived.
func (c *Client) tryOnce(ctx context.Context, e endpoint, q call, body []byte, sent *atomic.Bool) (*http.Response, error) {
	trace := &httptrace.ClientTrace{WroteHeaders: func() { sent.Store(true) }}
	req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), q.method, e.url(q.path, q.query, q.name), bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("create request: %w", err)
	}
	c.setHeaders(req, q, len(body) > 0)
	resp, err := e.Http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 != 2 {
		defer resp.Body.Close()
		return nil, problemOf(resp)
	}
	return resp, nil
}

func (c *Client) setHeaders(req *http.Request, q call, hasBody bool) {
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if hasBody {
		req.Header.Set("Content-Type", "application/json")
	}
	if q.key != "" {
		req.Header.Set(api.HeaderKey, q.key)
	}
	if q.ask != "" {
		req.Header.Set(api.HeaderAsk, q.ask)
	}
	if q.follow {
		req.Header.Set(api.HeaderFollowed, "1")
	}
	if q.lastID != "" {
		req.Header.Set("Last-Event-ID", q.lastID)
	}
	if q.seen > 0 {
		req.Header.Set(api.HeaderIndex, strconv.FormatUint(q.seen, 10))
	}
	if name := assistantOf(req.Context()); name != "" {
		req.Header.Set(api.HeaderAssistant, url.QueryEscape(name)) // headers must be ASCII
	}
	if q.from > 0 {
		req.Header.Set("Range", "bytes="+strconv.FormatInt(q.from, 10)+"-")
	}
	accept := cmp.Or(q.accept, "application/json")
	req.Header.Set("Accept", accept)
	req.Header.Set("User-Agent", "cvlab")
}

func encodeBody(v any) ([]byte, error) {
	if v == nil {
		return nil, nil
	}
	data, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("encode request: %w", err)
	}
	return data, nil
}

// problemOf converts a response without a 2xx status to an *Error, even if it is not from cvlab.
func problemOf(resp *http.Response) *api.Error {
	data, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	e := &api.Error{}
	if err != nil || json.Unmarshal(data, e) != nil || e.Title == "" {
		e = api.NewError(resp.StatusCode, message.New("api.foreign_answer", "status", resp.Status), message.New("api.is_it_cvlab"))
	}
	e.Status = resp.StatusCode
	e.Stale = staleOf(resp.Header)
	e.RetryAfter, _ = strconv.Atoi(resp.Header.Get("Retry-After"))
	return e
}

// decodeAnswer decodes a JSON response of at most maxAnswer bytes.
func decodeAnswer(body io.Reader, out any) error {
	data, err := io.ReadAll(io.LimitReader(body, maxAnswer))
	if err != nil {
		return err
	}
	return json.Unmarshal(data, out)
}
