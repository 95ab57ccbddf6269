package client

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/ui/api"
)

// A node of state version 11 that lags or is stopping acknowledges a submission without returning
// its experiments.
func TestAnEmptyAcknowledgementIsRepeatedWithItsKey(t *testing.T) {
	var empty atomic.Int64 // remaining responses without experiments
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if key := r.Header.Get(api.HeaderKey); key != "k" {
			t.Errorf("the key is %q", key)
		}
		body := `{"experiments":[{"id":7}]}`
		if empty.Add(-1) >= 0 {
			body = `{"experiments":[]}`
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, body)
	}))
	defer s.Close()
	add := func(retryFor time.Duration) (api.Added, error) {
		c, err := New(Options{URL: s.URL, HTTP: s.Client(), RetryFor: retryFor})
		if err != nil {
			t.Fatal(err)
		}
		return c.Add(t.Context(), api.AddRequest{Key: "k"})
	}

	empty.Store(2)
	if added, err := add(time.Hour); err != nil || len(added.Experiments) != 1 {
		t.Errorf("after two empty responses: %+v, %v", added, err)
	}
	empty.Store(1000)
	_, err := add(30 * time.Millisecond)
	if e, ok := errors.AsType[*api.Error](err); !ok || !e.OutcomeUnknown() {
		t.Errorf("after only empty responses: %v, want an unknown outcome", err)
	}
}
