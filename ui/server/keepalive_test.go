package server

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// A request that outlasts its body timeout, for example while the disk hangs, must not cancel
// itself or later requests on its connection.
func TestASlowRequestLeavesItsConnectionUsable(t *testing.T) {
	l := newLab(t)
	l.srv.bodyTime = 100 * time.Millisecond
	s := httptest.NewServer(l.srv.limited(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 {
			body := &handler.DeadlineReader{Body: r.Body, Control: http.NewResponseController(w)}
			_, _ = io.Copy(io.Discard, body) // an error cancels the context
		}
		select {
		case <-r.Context().Done():
		case <-time.After(3 * l.srv.bodyTime):
		}
		_, _ = fmt.Fprint(w, r.Context().Err())
	})))
	defer s.Close()
	for i, body := range []string{"", "{}", ""} {
		resp, err := s.Client().Post(s.URL, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err != nil || string(got) != "<nil>" {
			t.Errorf("the context of request %d ended: %s (%v)", i+1, got, err)
		}
	}
}
