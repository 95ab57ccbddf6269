package server

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/ui/api/client"
)

// serve starts a real server on its own port.
func (l *lab) serve() string {
	l.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s := httptest.NewUnstartedServer(l.srv.Handler())
	s.Config.BaseContext = func(net.Listener) context.Context { return ctx }
	s.Config.MaxHeaderBytes = 16 << 10
	s.Config.WriteTimeout = 2 * time.Second // streams must outlive this
	s.Start()
	l.t.Cleanup(func() {
		cancel()
		s.CloseClientConnections()
		s.Close()
	})
	return s.URL
}

func (l *lab) client(url, token string, more ...client.Address) *client.Client {
	l.t.Helper()
	return l.clientWith(client.Options{URL: url, Token: token, Fallback: more})
}

func (l *lab) clientWith(o client.Options) *client.Client {
	l.t.Helper()
	transport := &http.Transport{}
	l.t.Cleanup(transport.CloseIdleConnections)
	o.HTTP = &http.Client{Transport: transport}
	c, err := client.New(o)
	if err != nil {
		l.t.Fatal(err)
	}
	return c
}

// ask sends one request through all middleware. Header lines are "Name: value". A body is sent as
// JSON.
func (l *lab) ask(method, path, token, body string, header ...string) *httptest.ResponseRecorder {
	l.t.Helper()
	// A wrongly accepted stream must not hang the test.
	ctx, cancel := context.WithTimeout(l.t.Context(), 5*time.Second)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, method, path, strings.NewReader(body))
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	for _, line := range header {
		name, value, _ := strings.Cut(line, ": ")
		if name == "Host" {
			r.Host = value
			continue
		}
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	l.srv.Handler().ServeHTTP(w, r)
	return w
}

func decoded[T any](t testing.TB, w *httptest.ResponseRecorder) T {
	t.Helper()
	var v T
	if err := json.Unmarshal(w.Body.Bytes(), &v); err != nil {
		t.Fatalf("decode %s: %v", w.Body, err)
	}
	return v
}

// within polls a condition until it holds or a deadline passes.
func within(t testing.TB, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-deadline:
			t.Fatalf("not within 30 s: %s", what)
		case <-tick.C:
		}
	}
}
