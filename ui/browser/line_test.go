//go:build full

package browser

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

// line is how news comes from the node to browsers. Changed under the lab's lock; it holds for streams that begin later.
type line struct {
	dead       bool // no stream begins
	workerless bool // browsers find no shared worker
	rate       int  // bytes a second, 0 for any
	open       []*news
}

// door is the API behind the line.
func (l *lab) door() http.Handler {
	inner := jittered(l.srv.Handler())
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var now line
		l.change(func() { now = l.line })
		switch {
		case r.URL.Path == "/worker.js" && now.workerless:
			http.NotFound(w, r)
			return
		case r.URL.Path != "/api/events":
			inner.ServeHTTP(w, r)
			return
		case now.dead:
			http.Error(w, "no stream begins now", http.StatusBadGateway)
			return
		}
		n := &news{ResponseWriter: w, rate: now.rate}
		l.change(func() { l.line.open = append(l.line.open, n) })
		defer l.change(func() { l.line.open = slices.DeleteFunc(l.line.open, func(x *news) bool { return x == n }) })
		inner.ServeHTTP(n, r)
	})
}

// streams gives those that are open.
func (l *lab) streams() (open []*news) {
	l.change(func() { open = slices.Clone(l.line.open) })
	return open
}

// news is one stream on its way to a browser.
type news struct {
	http.ResponseWriter
	rate int

	mu   sync.Mutex
	mute bool
}

// hush loses all that is still sent, and neither side is told.
func (n *news) hush() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mute = true
}

// tell puts an event of the test's own into the stream, at full speed.
func (n *news) tell(name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, err := fmt.Fprintf(n.ResponseWriter, "event: %s\ndata: %s\n\n", name, data); err != nil {
		return err
	}
	return http.NewResponseController(n.ResponseWriter).Flush()
}

// Unwrap lets the server set deadlines.
func (n *news) Unwrap() http.ResponseWriter { return n.ResponseWriter }

// FlushError implements what http.ResponseController looks for.
func (n *news) FlushError() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return http.NewResponseController(n.ResponseWriter).Flush()
}

// Write implements http.ResponseWriter.
func (n *news) Write(data []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mute {
		return len(data), nil
	}
	if n.rate > 0 {
		time.Sleep(time.Duration(len(data)) * time.Second / time.Duration(n.rate))
	}
	return n.ResponseWriter.Write(data)
}
