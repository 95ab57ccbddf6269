package server

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
	"github.com/deveronica/cvlab/ui/server/internal/events"
)

// ear hears events in the background and remembers them.
type ear struct {
	mu     sync.Mutex
	heard  []api.Event
	known  map[uint64]api.Experiment // decoded once: tests poll it, and would starve the server
	id     uint64
	cancel context.CancelFunc
	group  errgroup.Group
}

func listen(t *testing.T, c *client.Client, last uint64) *ear {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	e := &ear{cancel: cancel}
	e.group.Go(func() error {
		return c.Events(ctx, last, func(x api.Event) error {
			e.add(x)
			return nil
		})
	})
	t.Cleanup(e.stop)
	return e
}

func (e *ear) add(x api.Event) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.heard, e.id = append(e.heard, x), max(e.id, x.ID)
	var body api.ExperimentsEvent
	if x.Type == "experiment" && json.Unmarshal(x.Data, &body) == nil {
		if e.known == nil {
			e.known = map[uint64]api.Experiment{}
		}
		for _, y := range body.Experiments {
			e.known[y.ID] = y
		}
	}
}

func (e *ear) stop() {
	e.cancel()
	_ = e.group.Wait() // the cancelled context
}

func (e *ear) events() []api.Event {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.heard)
}

// last gives the newest state of each experiment that was told, and the newest ID.
func (e *ear) last() (map[uint64]api.Experiment, uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.known), e.id
}

func (e *ear) has(kind string) bool {
	return slices.ContainsFunc(e.events(), func(x api.Event) bool { return x.Type == kind })
}

func TestEventsTellChanges(t *testing.T) {
	l := newLab(t)
	e := listen(t, l.client(l.serve(), tokenViewer), 0)
	within(t, "hello", func() bool { return e.has("hello") })
	id := l.submit("ana", fsm.Spec{Project: "cats"})
	within(t, "the submission", func() bool { k, _ := e.last(); return k[id].Reason == "run 1 waits for a GPU" })
	token := l.start(id)
	within(t, "the start", func() bool { k, _ := e.last(); return k[id].Status == fsm.Running && k[id].Node == "gpu1" })
	l.finish(token, fsm.ClassCompleted, 0)
	within(t, "the end", func() bool { k, _ := e.last(); return k[id].Status == fsm.Completed })
	within(t, "the device", func() bool { return e.has("device") })
	within(t, "the cluster", func() bool { return e.has("cluster") })
	before := len(e.events())
	l.SetLeader(nodeB)
	within(t, "the new leader", func() bool {
		return slices.ContainsFunc(e.events()[before:], func(x api.Event) bool { return x.Type == "cluster" && strings.Contains(string(x.Data), nodeB) })
	})
}

// Pages sort by what they are told, also when nothing but the order has changed.
func TestEventsTellTheOrderOfTheQueue(t *testing.T) {
	l := newLab(t)
	e := listen(t, l.client(l.serve(), tokenViewer), 0)
	order := func() (lines []string) {
		for _, x := range e.events() {
			var body api.QueueEvent
			if x.Type == "queue" && json.Unmarshal(x.Data, &body) == nil {
				lines = body.Lines
			}
		}
		return lines
	}
	within(t, "an empty queue", func() bool { return order() != nil && len(order()) == 0 })
	for _, p := range []fsm.Priority{fsm.Normal, fsm.Normal, fsm.Low, fsm.Normal} {
		l.submit("ana", fsm.Spec{Project: "cats", Priority: p})
	}
	within(t, "two lines", func() bool { return slices.Equal(order(), []string{"1-2,4", "3"}) })
	l.apply(l.state.View().Move([]uint64{4}, fsm.Top, 0))
	within(t, "the move", func() bool { return slices.Equal(order(), []string{"4,1-2", "3"}) })
	l.start(1)
	within(t, "the start", func() bool { return slices.Equal(order(), []string{"4,2", "3"}) })
}

// A reader that was away hears, on any node, exactly what it missed: also when one entry changed more than one event holds.
func TestEventsResume(t *testing.T) {
	l := newLab(t)
	first := listen(t, l.client(l.serve(), tokenViewer), 0)
	within(t, "hello", func() bool { return first.has("hello") })
	l.submit("ana", fsm.Spec{Project: "cats"})
	within(t, "the first", func() bool { k, _ := first.last(); return len(k) == 1 })
	_, seen := first.last()
	first.stop()

	values := make([]json.RawMessage, 3*events.PerEvent+7)
	for i := range values {
		values[i] = json.RawMessage(fmt.Sprint(i))
	}
	l.submit("ana", fsm.Spec{Project: "cats", Axes: []fsm.Axis{{Key: "seed", Values: values}}})

	second := listen(t, l.client(l.serve(), tokenViewer), seen)
	missed := func() (known map[uint64]api.Experiment, id uint64) {
		known, id = second.last()
		delete(known, 1) // why it waits has no place in the log, and is told again
		return known, id
	}
	within(t, "what was missed", func() bool { k, _ := missed(); return len(k) == len(values) })
	_, id := missed()
	if id != l.state.Index() {
		t.Errorf("the reader is at %d, the state at %d", id, l.state.Index())
	}
	// In the middle of an entry the reader must not believe that it has all of it.
	var ids []uint64
	for _, x := range second.events() {
		var body api.ExperimentsEvent
		if x.Type == "experiment" && json.Unmarshal(x.Data, &body) == nil && body.Experiments[0].ID != 1 {
			ids = append(ids, x.ID)
		}
	}
	if want := []uint64{seen, seen, seen, id}; !slices.Equal(ids[:min(len(ids), len(want))], want) { // new reasons may follow
		t.Errorf("the events have the IDs %v, want %v", ids, want)
	}
	var hello api.Hello
	if err := json.Unmarshal(second.events()[0].Data, &hello); err != nil || !hello.Resumed || hello.Index != seen {
		t.Errorf("a resumed stream begins with %+v, %v", hello, err)
	}
}

func TestEventsRefuseAForeignID(t *testing.T) {
	l := newLab(t)
	if w := l.ask("GET", "/api/events", tokenViewer, "", "Last-Event-ID: yesterday"); w.Code != 400 {
		t.Errorf("status %d, want 400", w.Code)
	}
}

// A stream outlives the server's write deadline, and ends when its token is revoked.
func TestEventsOutliveDeadlinesButNotTokens(t *testing.T) {
	needs.Slow(t)
	l := newLab(t)
	url := l.serve()
	resp := openStream(t, url+"/api/events", tokenAna, "")
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	began := time.Now()
	revoked, afterwards := false, 0
	for changes := 0; lines.Scan(); {
		if lines.Text() != "event: cluster" {
			continue
		}
		if revoked {
			if afterwards++; afterwards > 1 { // one may have been on its way
				t.Fatal("the stream goes on with a revoked token")
			}
		} else if revoked = time.Since(began) > 2500*time.Millisecond; revoked {
			l.apply(&fsm.Revoke{ID: "id-ana"})
		}
		changes++
		l.SetLeader(fmt.Sprint(changes)) // causes the next event
	}
	if !revoked {
		t.Errorf("the stream ended after %s: %v", time.Since(began), lines.Err())
	}
}

func openStream(t *testing.T, url, token, last string) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), "GET", url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Accept", "text/event-stream")
	if last != "" {
		r.Header.Set("Last-Event-ID", last)
	}
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	resp, err := transport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != 200 {
		t.Fatalf("status %d", resp.StatusCode)
	}
	return resp
}

// A reader that reads nothing holds up nobody: the state changes, and others hear of it.
func TestSlowReaderHoldsUpNobody(t *testing.T) {
	needs.Slow(t)
	l := newLab(t)
	url := l.serve()
	conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET /api/events HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n\r\n", tokenViewer)
	quick := listen(t, l.client(url, tokenViewer), 0)
	within(t, "hello", func() bool { return quick.has("hello") })
	values := make([]json.RawMessage, 5000)
	for i := range values {
		values[i] = json.RawMessage(fmt.Sprint(i))
	}
	l.submit("ana", fsm.Spec{Project: "cats", Notify: []string{strings.Repeat("x", 100)}, Axes: []fsm.Axis{{Key: "seed", Values: values}}})
	within(t, "all of it, by the other reader", func() bool { k, _ := quick.last(); return len(k) == len(values) })
}
