package client

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestASubmissionWaitsForItsSnapshot(t *testing.T) {
	var done atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if key := r.Header.Get(api.HeaderKey); key != "k" {
			t.Errorf("%s has the key %q", r.URL.Path, key)
		}
		if done.Load() {
			w.Header().Set("Content-Type", "application/json")
			_, _ = fmt.Fprint(w, `{"experiments": [{"id": 1}]}`)
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = fmt.Fprintf(w, `{"type": %q, "title": "Service Unavailable", "status": 503, "detail": "wait", "scan": {"id": "s"}}`, api.TypeSnapshotPending)
	}))
	defer server.Close()
	c, err := New(Options{URL: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	request := api.AddRequest{Key: "k"}
	c.OnSnapshot = func(ctx context.Context, scan api.Scan) error {
		done.Store(scan.ID == "s")
		_, err := c.Preview(ctx, request) // as the command line does for its warnings
		return err
	}
	if _, err := c.Add(t.Context(), request); err != nil {
		t.Error(err)
	}
}
