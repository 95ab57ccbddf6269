package client

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/ui/api"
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

// scripted simulates servers by their host names.
type scripted map[string]struct {
	after  time.Duration
	status int // 0 for a connection that breaks
	unsent bool
	cut    bool // the body breaks off
}

func (s scripted) RoundTrip(r *http.Request) (*http.Response, error) {
	server := s[r.URL.Host]
	if !server.unsent {
		httptrace.ContextClientTrace(r.Context()).WroteHeaders()
	}
	select {
	case <-time.After(server.after):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	if server.status == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	var body io.Reader = strings.NewReader(`{"title": "Title", "experiments": [{"id": 7}]}`)
	if server.cut {
		body = iotest.ErrReader(io.ErrUnexpectedEOF)
	}
	return &http.Response{StatusCode: server.status, Body: io.NopCloser(body)}, nil
}

func TestQueuedSubmissionIsNotReportedAsFailed(t *testing.T) {
	const slow, queued, unknown, rejected = 3 * time.Second, "queued", "unknown", "rejected"
	for name, c := range map[string]struct {
		servers scripted
		want    string
	}{
		"the second rejects":           {scripted{"a": {after: slow, status: 201}, "b": {status: 422}}, queued},
		"the first rejects":            {scripted{"a": {after: slow, status: 422}, "b": {after: slow, status: 201}}, queued},
		"both reject":                  {scripted{"a": {after: slow, status: 422}, "b": {status: 422}}, rejected},
		"the first is unreachable":     {scripted{"a": {after: time.Hour, unsent: true}, "b": {status: 422}}, rejected},
		"the first never responds":     {scripted{"a": {after: slow}, "b": {status: 422}}, unknown},
		"the first breaks off":         {scripted{"a": {}, "b": {status: 422}}, unknown},
		"the second is not ready":      {scripted{"a": {after: time.Hour}, "b": {status: 503}}, unknown},
		"the response does not arrive": {scripted{"a": {status: 201, cut: true}}, unknown},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x, err := New(Options{URL: "a", Fallback: []Address{{URL: "b"}}, HTTP: &http.Client{Transport: c.servers}})
				if err != nil {
					t.Fatal(err)
				}
				added, err := x.Add(t.Context(), api.AddRequest{})
				got := rejected
				if e, ok := errors.AsType[*api.Error](err); ok && e.OutcomeUnknown() {
					got = unknown
				} else if err == nil && added.Experiments[0].ID == 7 {
					got = queued
				}
				if got != c.want {
					t.Errorf("the submission is %s, want %s: %v", got, c.want, err)
				}
			})
		})
	}
}
