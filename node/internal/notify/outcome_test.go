package notify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// station is a leader whose HTTP requests a function serves in memory, in fake time.
type station struct {
	t     *testing.T
	began time.Time

	mu       sync.Mutex
	replica  *replica
	requests []string // as "TIME CHAT EXPERIMENT"
	respond  func(w http.ResponseWriter, chat string)
	last     uint64 // experiment
}

func newStation(t *testing.T, address string, respond func(w http.ResponseWriter, chat string)) *station {
	s := &station{t: t, began: time.Now(), respond: respond, replica: &replica{t: t, state: fsm.New(), now: time.Now()}}
	s.replica.do("root", &fsm.Found{Cluster: "c1", Name: "lab", Version: fsm.Newest, Node: fsm.Node{ID: "n1", Name: "gpu1", HTTP: "10.0.0.1:8000", GPUs: []fsm.GPU{{UUID: "GPU-1"}}}})
	s.replica.do("ana", &fsm.Subscribe{Subscription: fsm.Subscription{ID: "s1", User: "ana", URL: address}})
	return s
}

func (s *station) Lead(ctx context.Context, fn func(context.Context, uint64) error) error {
	return fn(ctx, 1)
}

func (s *station) State() *fsm.State { return s.replica.state }

func (s *station) Propose(_ context.Context, e fsm.Entry) (fsm.Result, error) {
	return s.do(e.By, e.Command), nil
}

func (s *station) do(by string, c fsm.Command) fsm.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replica.now = time.Now()
	return s.replica.do(by, c)
}

func (s *station) RoundTrip(r *http.Request) (*http.Response, error) {
	var body struct {
		Chat        string `json:"chat_id"`
		Title, Text string
	}
	if err := errors.Join(json.NewDecoder(r.Body).Decode(&body), r.Body.Close()); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	experiment := strings.Fields(body.Title + " " + body.Text)[1]
	s.requests = append(s.requests, fmt.Sprintf("%v %s#%s", time.Since(s.began), body.Chat, experiment))
	w := httptest.NewRecorder()
	s.respond(w, body.Chat)
	return w.Result(), nil
}

// lead lets a new leader deliver notifications for some time, while it runs the steps.
func (s *station) lead(total time.Duration, steps ...func()) {
	n := New(Options{Cluster: s, Self: "n1", Logger: slog.New(slog.DiscardHandler)})
	n.deliverer.client.Transport = s
	ctx, cancel := context.WithTimeout(s.t.Context(), total)
	defer cancel()
	var running sync.WaitGroup
	running.Go(func() { _ = n.deliver(ctx) }) // it returns the context's error
	for _, step := range steps {
		step()
	}
	running.Wait()
}

// finish completes an experiment, whose notification is due 10 seconds later.
func (s *station) finish() {
	s.last++
	s.do("ana", &fsm.Submit{Spec: fsm.Spec{Project: "cats", Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1}}})
	token := s.do("n1", &fsm.Assign{Experiment: s.last, Node: "n1", GPUs: []string{"GPU-1"}}).Token
	s.do("n1", &fsm.Start{Token: token, Node: "n1", BootID: "boot"})
	s.do("n1", &fsm.Finish{Token: token, Node: "n1", Class: fsm.ClassCompleted, ExitCode: new(0)})
}

func after(d time.Duration) func() { return func() { <-time.After(d) } }

// expect checks the requests since the last call, and the start of the subscription's problem.
func (s *station) expect(requests, problem string) {
	s.t.Helper()
	if got := strings.Join(s.requests, ", "); got != requests {
		s.t.Errorf("requests:\n got %s\nwant %s", got, requests)
	}
	if got := s.State().View().Subscription("s1").Problem; !strings.HasPrefix(got, problem) || (problem == "" && got != "") {
		s.t.Errorf("the problem is %q, want %q", got, problem)
	}
	s.requests = nil
}

const threeChats = "telegram://1:x@telegram?chats=a,b,c"

func failing(chat string, status *int) func(http.ResponseWriter, string) {
	return func(w http.ResponseWriter, to string) {
		if to == chat {
			w.WriteHeader(*status)
		}
	}
}

func TestABlockedChatAffectsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		status := http.StatusForbidden
		s := newStation(t, threeChats, failing("b", &status))
		s.lead(time.Hour, s.finish, after(20*time.Second), s.finish)
		s.expect("10s a#1, 10s b#1, 10s c#1, 30s a#2, 30s b#2, 30s c#2", "not retried: b: the server responded with 403")
		s.lead(47 * time.Hour) // another leader repeats nothing either
		s.expect("", "not retried: b:")
		status = http.StatusOK
		s.lead(time.Hour, s.finish)
		s.expect("48h0m10s a#3, 48h0m10s b#3, 48h0m10s c#3", "")
		for x := range s.State().View().Notifications() {
			t.Errorf("notification %d is left", x.Number)
		}
	})
}

func TestOnlyAFailingChatIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStation(t, threeChats, failing("b", new(http.StatusBadGateway)))
		s.lead(time.Hour, s.finish)
		s.expect("10s a#1, 10s b#1, 10s c#1, 1m10s b#1, 3m10s b#1, 7m10s b#1, 15m10s b#1", "not retried: b: the server responded with 502")
	})
}

func TestWebhookResponses(t *testing.T) {
	for _, c := range []struct {
		name, retryAfter  string
		status            int
		requests, problem string
	}{
		{"gone", "", http.StatusGone, "10s #1", "not retried: the server responded with 410"},
		{"not found", "", http.StatusNotFound, "10s #1, 1m10s #1, 3m10s #1, 7m10s #1, 15m10s #1", "the server responded with 404"},
		{"seconds", "600", http.StatusTooManyRequests, "10s #1, 10m10s #1, 20m10s #1", "the server responded with 429"},
		{"date", "Sat, 01 Jan 2000 00:20:00 GMT", http.StatusServiceUnavailable, "10s #1, 20m0s #1, 22m0s #1, 26m0s #1", "the server responded with 503"},
		{"too long", "1e300", http.StatusTooManyRequests, "10s #1", "the server responded with 429"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // its clock starts on 1 January 2000
				s := newStation(t, "https://example.com/hook", func(w http.ResponseWriter, _ string) {
					w.Header().Set("Retry-After", c.retryAfter)
					w.WriteHeader(c.status)
				})
				s.lead(30*time.Minute, s.finish)
				s.expect(c.requests, c.problem)
			})
		})
	}
}
