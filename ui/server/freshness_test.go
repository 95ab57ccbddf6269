package server

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// A starting node does not yet have the tokens and experiments that the other nodes know. It must
// not report that they do not exist.
func TestAStartingNodeAsksToComeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.SetFreshness(cluster.CatchingUp)
		for range 20 {
			w := l.ask("GET", "/api/queue", "cvu_of-an-entry-that-is-not-here-yet", "")
			if w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" || !strings.Contains(w.Body.String(), "catching up") {
				t.Fatalf("%d %v %s", w.Code, w.Header(), w.Body)
			}
		}
		l.SetFreshness(cluster.Fresh)
		if w := l.ask("GET", "/api/queue", "cvu_wrong-wrong-wrong", ""); w.Code != http.StatusUnauthorized {
			t.Errorf("what was asked too early counts as a failed sign-in: %d %s", w.Code, w.Body)
		}
	})
}

func TestARequestWaitsWhileItsNodeCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.SetFreshness(cluster.CatchingUp)
		time.AfterFunc(time.Second, func() { l.SetFreshness(cluster.Fresh) })
		if w := l.ask("GET", "/api/queue", tokenAna, ""); w.Code != http.StatusOK || w.Header().Get(api.HeaderWaitsFor) != "" {
			t.Errorf("%d %v %s", w.Code, w.Header(), w.Body)
		}
	})
}

// Local programs can query the cluster status at any time, but not a queue that the node does not
// have yet.
func TestAStartingNodeTellsHowItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.srv.Local = &fsm.Access{ID: "node-x", Kind: fsm.AccessUser, User: "root", Role: fsm.Admin, Secret: signin.SecretOf("cvu_local")}
		for fresh, sentence := range map[cluster.Freshness]string{
			cluster.CatchingUp: "this machine is catching up",
			cluster.Empty:      "this machine has not received the queue yet; waiting for gpu2 or gpu3",
		} {
			l.SetFreshness(fresh)
			if w := l.ask("GET", "/api/cluster", "cvu_local", ""); w.Code != http.StatusOK {
				t.Errorf("%v: %d %s", fresh, w.Code, w.Body)
			}
			if w := l.ask("GET", "/api/queue", "cvu_local", ""); w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), sentence) {
				t.Errorf("%v: %d %s", fresh, w.Code, w.Body)
			}
			if w := l.ask("GET", "/healthz", "cvu_of-somebody", ""); w.Code != http.StatusOK {
				t.Errorf("%v: %d %s", fresh, w.Code, w.Body)
			}
		}
	})
}

func TestWithoutALeaderTheLastKnownStateIsLabelled(t *testing.T) {
	l := newLab(t)
	l.SetFreshness(cluster.Stale)
	url := l.serve()
	var told []api.Stale
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	ask := func(token string, more ...client.Address) (api.Queue, error) {
		c, err := client.New(client.Options{URL: url, Token: token, Fallback: more, RetryFor: time.Millisecond, HTTP: &http.Client{Transport: transport},
			Stale: func(s api.Stale) { told = append(told, s) }})
		if err != nil {
			t.Fatal(err)
		}
		return c.Queue(t.Context(), api.QueueQuery{})
	}
	if _, err := ask(tokenAna); err != nil {
		t.Errorf("a token of before: %v", err)
	}
	want := api.Stale{Node: "gpu1", Age: 40 * time.Millisecond, WaitsFor: "gpu2 or gpu3"}
	if len(told) != 1 || told[0] != want {
		t.Errorf("told %+v, want %+v", told, want)
	}
	if _, err := ask("cvu_made-after-the-power-cut"); err == nil || !strings.Contains(err.Error(), "cannot check for newer tokens") {
		t.Errorf("a token that may be new: %v", err)
	}
	told = nil
	if _, err := ask(tokenAna, client.Address{URL: newLab(t).serve()}); err != nil || len(told) > 0 {
		t.Errorf("another machine has a leader: %v, %+v", err, told)
	}
}

func TestWhatAnotherNodeHasJustMadeIsKnown(t *testing.T) {
	l := newLab(t)
	token, access := signin.NewUserToken("dana", fsm.Viewer, time.Time{})
	l.OnBarrier.Store(new(func() { l.apply(&fsm.Grant{Access: access}) }))
	if w := l.ask("GET", "/api/queue", token, ""); w.Code != http.StatusOK {
		t.Errorf("a new token: %d %s", w.Code, w.Body)
	}
	l.OnBarrier.Store(new(func() { l.submit("ana", fsm.Spec{Project: "cats"}) }))
	if w := l.ask("GET", "/api/queue/1", token, ""); w.Code != http.StatusOK {
		t.Errorf("a new experiment: %d %s", w.Code, w.Body)
	}
	if w := l.ask("GET", "/api/queue/2", token, ""); w.Code != http.StatusNotFound {
		t.Errorf("a number that nobody has: %d %s", w.Code, w.Body)
	}
}

func TestATokenThatTheLeaderCannotCheckIsNotRejected(t *testing.T) {
	l := newLab(t)
	token, _ := signin.NewUserToken("dana", fsm.Viewer, time.Time{})
	l.SetLeader("") // the replica still counts as fresh, and Barrier fails
	if w := l.ask("GET", "/api/queue", token, ""); w.Code != http.StatusServiceUnavailable {
		t.Errorf("%d %s, want a response that clients retry", w.Code, w.Body)
	}
}

func TestWithoutALeaderAnUnknownExperimentMayBeNew(t *testing.T) {
	l := newLab(t)
	l.submit("ana", fsm.Spec{Project: "cats"})
	l.SetFreshness(cluster.Stale)
	for path, want := range map[string]int{"/api/queue/0": http.StatusNotFound, "/api/queue/1": http.StatusOK, "/api/queue/2": http.StatusServiceUnavailable} {
		if w := l.ask("GET", path, tokenAna, ""); w.Code != want || w.Header().Get(api.HeaderWaitsFor) == "" {
			t.Errorf("%s: %d %v %s, want %d with what it waits for", path, w.Code, w.Header(), w.Body, want)
		}
	}
}

func TestWrongTokensStopReachingTheLeader(t *testing.T) {
	l := newLab(t)
	for range 50 {
		l.ask("GET", "/api/queue", "cvu_wrong-wrong-wrong", "")
	}
	if l.Barriers > 11 {
		t.Errorf("the leader was asked %d times", l.Barriers)
	}
}
