//go:build full

package nodetest_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/internal/notify"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// The leader stops after a notification is delivered but before it commits the delivery. The next
// leader resends it with the same ID.
func TestNotificationSurvivesItsLeader(t *testing.T) {
	needs.Slow(t)
	arrived := make(chan notify.Content, 10)
	var told atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var c notify.Content
		if err := json.NewDecoder(r.Body).Decode(&c); err != nil || r.Header.Get("Webhook-Id") != c.ID {
			t.Errorf("a notification with the header %q and the ID %q: %v", r.Header.Get("Webhook-Id"), c.ID, err)
		}
		arrived <- c
		if !told.Swap(true) {
			<-r.Context().Done() // the leader stops before it gets a response
		}
	}))
	defer hook.Close()
	lab := nodetest.Start(t, 3, func(_ int, o *node.Options) { o.NotifyAllow = netip.Addr.IsLoopback })
	leader := lab.Leader()
	other := lab.Other(leader)
	ctx, cancel := context.WithTimeout(t.Context(), nodetest.Patience)
	defer cancel()
	added, err := other.Client().Add(ctx, api.AddRequest{Command: []string{"sh", "-c", "echo 'ValueError: no such class'; exit 3"}, Device: "cpu", Notify: []string{hook.URL}})
	if err != nil {
		t.Fatal(err)
	}
	next := func() notify.Content {
		t.Helper()
		select {
		case c := <-arrived:
			return c
		case <-time.After(nodetest.Patience):
			t.Fatal("no notification came")
			return notify.Content{}
		}
	}
	once := next()
	leader.Stop()
	again := next()
	if once.ID == "" || once.ID != again.ID || len(again.Events) != 1 {
		t.Fatalf("the first try was %+v, the second %+v", once, again)
	}
	if e := again.Events[0]; e.Event != "failed" || e.Experiment != added.Experiments[0].ID || e.Reason != "ValueError: no such class" || e.ExitCode == nil || *e.ExitCode != 3 {
		t.Errorf("it says %+v", e)
	}
	other.WaitStatus(added.Experiments[0].ID, fsm.Failed)
}
