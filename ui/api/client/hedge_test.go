package client

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// slowAndDead simulates a server that responds after the dial to a dead one has timed out.
type slowAndDead struct{}

func (slowAndDead) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == "dead" {
		<-time.After(3 * time.Second)
		return nil, os.ErrDeadlineExceeded
	}
	select {
	case <-time.After(6 * time.Second):
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}"))}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestDeadFallbackDoesNotCancelASlowResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Options{URL: "slow", Fallback: []Address{{URL: "dead"}}, HTTP: &http.Client{Transport: slowAndDead{}}})
		if err == nil {
			err = c.do(t.Context(), call{method: http.MethodGet, path: "/"})
		}
		if err != nil {
			t.Fatal(err)
		}
	})
}
