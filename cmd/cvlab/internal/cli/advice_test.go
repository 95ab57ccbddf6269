package cli

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/ui/api"
)

func TestStaleLine(t *testing.T) {
	now := time.Date(2026, 5, 4, 5, 50, 0, 0, time.Local)
	for _, c := range []struct {
		age  time.Duration
		want string
	}{
		{3 * time.Minute, "as of 05:47 (3m00s ago): the cluster has no leader; gpu1 is waiting for gpu2 or gpu3"},
		{50 * time.Hour, "as of 2026-05-02 03:50 (2d02h ago): the cluster has no leader; gpu1 is waiting for gpu2 or gpu3"},
	} {
		if got := staleLine(api.Stale{Node: "gpu1", Age: c.age, WaitsFor: "gpu2 or gpu3"}, now); got != c.want {
			t.Errorf("%q", got)
		}
	}
}

func TestExitCode(t *testing.T) {
	for _, c := range []struct {
		name string
		err  error
		want int
	}{
		{"plain", errors.New("x"), 1},
		{"usage", exitcode.Usagef("x"), 2},
		{"wrapped usage", fmt.Errorf("a: %w", exitcode.Usagef("x")), 2},
		{"nobody answers", fmt.Errorf("%w at x", api.ErrUnreachable), 3},
		{"no token", &api.Error{Status: http.StatusUnauthorized}, 4},
		{"no right", fmt.Errorf("a: %w", &api.Error{Status: http.StatusForbidden}), 4},
		{"unknown", &api.Error{Status: http.StatusServiceUnavailable, Type: api.TypeOutcomeUnknown}, 5},
		{"not now", &api.Error{Status: http.StatusServiceUnavailable}, 1},
		{"refused", &api.Error{Status: http.StatusUnprocessableEntity}, 1},
		{"job", &exitcode.Error{Code: 137}, 137},
		{"own code wins", &exitcode.Error{Code: 5, Err: &api.Error{Status: http.StatusForbidden}}, 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := ExitCode(c.err); got != c.want {
				t.Errorf("got %d, want %d", got, c.want)
			}
		})
	}
}
