package server

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

func TestRemovingAUserStopsTheirWork(t *testing.T) {
	l := newEmptyLab(t)
	token := l.mint(rootHeader, "/api/tokens", `{"kind":"user","user":"kim","role":"member"}`)
	retried := l.start(l.submit("kim", fsm.Spec{Retries: 1}))
	l.start(l.submit("kim", fsm.Spec{}))
	l.start(l.submit("kim", fsm.Spec{Interactive: true}))
	l.submit("kim", fsm.Spec{Search: &fsm.Search{Method: fsm.SearchRandom, Trials: 2, Metric: "loss", Goal: fsm.Min, Ranges: []fsm.Range{{Key: "lr", Min: 0, Max: 1}}}})
	l.submit("bob", fsm.Spec{})
	for i, user := range []string{"kim", "bob"} {
		from := time.Now().Add(time.Duration(i+1) * 24 * time.Hour)
		l.apply(&fsm.Reserve{Nodes: []string{nodeA}, For: user, From: from, To: from.Add(time.Hour)})
		l.apply(&fsm.Subscribe{Subscription: fsm.Subscription{ID: user, User: user, Project: "default", URL: "https://chat.example/" + user}})
	}

	preview := decoded[api.UserRemoval](t, l.ask("GET", "/api/users/kim/removal", tokenAdmin, ""))
	got := decoded[api.MessageAnswer](t, l.ask("DELETE", "/api/users/kim", tokenAdmin, ""))
	want := &api.UserRemoval{Shells: []uint64{3}, Held: []uint64{4, 5}, Subscriptions: 1, Reservations: []uint64{1}, Running: []uint64{1, 2}, CancelCommand: "cvlab cancel 1-2", Tokens: 1}
	want.Owned = &api.Owned{PublicProjects: []string{"default"}, PrivateProjects: []string{}, Datasets: []string{}, Environments: []string{}}
	if diff := cmp.Diff(want, &preview); diff != "" {
		t.Errorf("the preview (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(want, got.Removal); diff != "" || !strings.HasSuffix(got.Message, want.CancelCommand) {
		t.Errorf("%s (-want +got):\n%s", got.Message, diff)
	}
	v := l.state.View()
	for id, want := range map[uint64]fsm.Status{1: fsm.Running, 2: fsm.Running, 4: fsm.Held, 5: fsm.Held, 6: fsm.Pending} {
		if e := v.Experiment(id); e.Status != want || e.Cancelling {
			t.Errorf("experiment %d is %s, cancelling %t; want %s", id, e.Status, e.Cancelling, want)
		}
	}
	if !v.Experiment(3).Cancelling || v.Subscription("kim") != nil || v.Reservation(1) != nil {
		t.Error("kim's shell, subscription or reservation continues")
	}
	if v.Subscription("bob") == nil || v.Reservation(2) == nil {
		t.Error("bob's subscription or reservation has ended")
	}
	if w := l.ask("GET", "/api/me", token.Token, ""); w.Code != http.StatusUnauthorized {
		t.Errorf("kim's token: status %d", w.Code)
	}

	l.finish(retried, fsm.ClassUserError, 1)
	if e := l.state.View().Experiment(1); e.Status != fsm.Held {
		t.Errorf("the retried experiment is %s", e.Status)
	}

	// bob has no token, but can still be removed.
	if w := l.ask("DELETE", "/api/users/bob", tokenAdmin, ""); w.Code != http.StatusOK || l.state.View().Subscription("bob") != nil {
		t.Errorf("removing bob: %d %s", w.Code, w.Body)
	}
	if w := l.ask("DELETE", "/api/users/nobody", tokenAdmin, ""); w.Code != http.StatusNotFound {
		t.Errorf("removing an unknown user: %d %s", w.Code, w.Body)
	}
}

// openTerminal keeps a terminal open until the server cancels its request.
type openTerminal struct {
	Attachments
	open *atomic.Bool
}

func (a openTerminal) Terminal(_ http.ResponseWriter, r *http.Request, _ string, _ fsm.Token, _ string) error {
	a.open.Store(true)
	<-r.Context().Done()
	a.open.Store(false)
	return nil
}

func TestTerminalsCloseWhenTheRightIsLost(t *testing.T) {
	for _, c := range []struct {
		name, token string
		change      fsm.SetRole
		staysOpen   bool
	}{
		{"owner removed", tokenAna, fsm.SetRole{User: "ana"}, false},
		{"owner made a viewer", tokenAna, fsm.SetRole{User: "ana", Role: fsm.Viewer}, false},
		{"visitor made a member", tokenAdmin, fsm.SetRole{User: "root", Role: fsm.Member}, false},
		{"owner made an administrator", tokenAna, fsm.SetRole{User: "ana", Role: fsm.Admin}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t)
				open := new(atomic.Bool)
				l.restart(func(o *Options) { o.Attachments = openTerminal{open: open} })
				l.start(l.submit("ana", fsm.Spec{Interactive: true, Command: []string{"sh"}}))
				var request sync.WaitGroup
				request.Go(func() { l.ask("GET", "/api/queue/1/terminal", c.token, "") })
				defer request.Wait()
				if synctest.Wait(); !open.Load() {
					t.Fatal("the terminal did not open")
				}
				l.apply(&c.change)
				time.Sleep(handler.RecheckTime)
				if synctest.Wait(); open.Load() != c.staysOpen {
					t.Errorf("open = %t, want %t", open.Load(), c.staysOpen)
				}
			})
		})
	}
}
