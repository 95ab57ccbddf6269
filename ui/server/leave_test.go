package server

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/ui/api"
)

func TestLeaveSaysWhyNot(t *testing.T) {
	for _, c := range []struct {
		name   string
		err    error
		status int
		says   string
	}{
		{"it may", nil, http.StatusOK, "has left"},
		{"it must not", fmt.Errorf("%w: %w", api.ErrConflict, errors.New("3 experiments still run here")), http.StatusConflict, `"3 experiments still run here"`},
		{"not yet", fmt.Errorf("leave the cluster: %w", cluster.ErrVoteNeeded), http.StatusServiceUnavailable, "take over"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLab(t)
			l.LeaveErr = c.err
			if w := l.ask("POST", "/api/cluster/leave", tokenBob, ""); w.Code != http.StatusForbidden {
				t.Errorf("a member, who is no admin, gets %d", w.Code)
			}
			w := l.ask("POST", "/api/cluster/leave", tokenAdmin, "")
			if w.Code != c.status || !strings.Contains(w.Body.String(), c.says) {
				t.Errorf("status %d, %s; want %d and %s", w.Code, w.Body, c.status, c.says)
			}
		})
	}
}
