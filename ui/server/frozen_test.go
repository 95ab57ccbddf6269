package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", name, diff)
	}
}

// What people read about an attempt, once for each class there is.
func TestSentences(t *testing.T) {
	l := newLab(t)
	sh := present.New(l.state.View())
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	one := 1
	says := map[fsm.Class]string{
		fsm.ClassUserError: "ValueError: bad lr", fsm.ClassHostOOM: "Out of host memory: killed by the kernel (largest process: 12.5 GiB)",
		fsm.ClassGPUOOM: "Out of GPU memory: CUDA out of memory", fsm.ClassGPUFault: "the GPU fell off the bus",
		fsm.ClassTimeLimit: "Time limit exceeded (1h)", fsm.ClassCancelled: "cancelled",
		fsm.ClassPreempted: "Machine gpu1 was drained by ana; checkpoint saved", fsm.ClassNodeLost: "Machine gpu1 went offline (no response for 5m31s)",
		fsm.ClassSupervisorLost: "Supervisor exited without reporting a result", fsm.ClassStartFailed: `"python3" is not in the PATH /bin`,
		fsm.ClassDiskFull: "it wrote 900 GiB", fsm.ClassNeighbor: "run 7 of ben filled the disk", fsm.ClassStalled: "no progress for 40m",
	}
	var text strings.Builder
	fmt.Fprintln(&text, sh.Outcome(&fsm.Attempt{Node: nodeA, State: fsm.AttemptAssigned}))
	fmt.Fprintln(&text, sh.Outcome(&fsm.Attempt{Node: nodeA, State: fsm.AttemptStarted}))
	for _, c := range fsm.Classes() {
		a := &fsm.Attempt{Node: nodeA, State: fsm.AttemptEnded, Class: c, Message: message.Plain(says[c]), StartedAt: began, EndedAt: began.Add(90 * time.Minute), ExitCode: &one}
		fmt.Fprintln(&text, sh.Outcome(a))
	}
	fmt.Fprintln(&text, sh.Outcome(&fsm.Attempt{Node: nodeA, State: fsm.AttemptEnded, Class: fsm.ClassUserError, EndedAt: began}))
	f := api.Frozen{Since: began, Lease: 300}
	fmt.Fprintln(&text, present.FrozenMessage(f, began.Add(12*time.Minute+40*time.Second)))
	f.Presumed = true
	fmt.Fprintln(&text, present.FrozenMessage(f, began.Add(40*time.Second)))
	golden(t, "sentences.txt", text.String())
}

func TestFrozenIsShown(t *testing.T) {
	l := story(t)
	token := l.state.View().Experiment(3).Token
	since := time.Now().Add(-6 * time.Minute).UTC().Truncate(time.Second)
	l.devices = []api.Device{{ID: nodeA, Frozen: []api.Frozen{{Token: token, Experiment: 3, Since: since, Lease: 300}}}}
	want := "Machine offline: the run has been frozen for 6m, after 5m without cluster contact; it resumes when the machine reconnects"

	d := decoded[api.Detail](t, l.ask("GET", "/api/queue/3", tokenViewer, ""))
	if d.Reason != want || d.FrozenSince == nil || !d.FrozenSince.Equal(since) {
		t.Errorf("the experiment says %q, %v", d.Reason, d.FrozenSince)
	}
	if a := d.Attempts[0]; a.FrozenSince == nil || !a.FrozenSince.Equal(since) || a.Sentence != "running on gpu1; "+want {
		t.Errorf("the attempt says %q, %v", a.Sentence, a.FrozenSince)
	}
	q := decoded[api.Queue](t, l.ask("GET", "/api/queue?sort=id", tokenViewer, ""))
	for _, e := range q.Experiments {
		if is := e.FrozenSince != nil; is != (e.ID == 3) || is && e.Reason != want {
			t.Errorf("experiment %d in the queue: %v, %q", e.ID, e.FrozenSince, e.Reason)
		}
	}
	if x := decoded[api.Explanation](t, l.ask("GET", "/api/queue/3/why", tokenViewer, "")); !strings.HasSuffix(x.Sentence, want) {
		t.Errorf("why: %q", x.Sentence)
	}
	l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted})
	if d := decoded[api.Detail](t, l.ask("GET", "/api/queue/3", tokenViewer, "")); d.FrozenSince != nil || d.Attempts[0].FrozenSince != nil {
		t.Errorf("ended and still frozen: %+v", d)
	}
}

// Whoever looks at a run on a machine that is gone hears that, and what to do.
func TestSilentMachineIsTold(t *testing.T) {
	l := story(t)
	heard := 9.5
	l.devices = []api.Device{{ID: nodeA, State: "stale", LastHeard: &heard}}
	want := "gpu1 is offline. The run may still be active there; if the machine is permanently off, run: cvlab machine remove gpu1 --it-is-off"
	d := decoded[api.Detail](t, l.ask("GET", "/api/queue/3", tokenViewer, ""))
	if d.Reason != want || d.FrozenSince != nil || !strings.HasSuffix(d.Attempts[0].Sentence, want) {
		t.Errorf("the experiment says %q, its attempt %q", d.Reason, d.Attempts[0].Sentence)
	}
	if x := decoded[api.Explanation](t, l.ask("GET", "/api/queue/3/why", tokenViewer, "")); !strings.HasSuffix(x.Sentence, want) {
		t.Errorf("why: %q", x.Sentence)
	}
	leased := &fsm.Attempt{Node: nodeA, Lease: fsm.Duration(5 * time.Minute)}
	if text := present.Unheard(leased, map[string]string{nodeA: "gpu1"}); !strings.HasSuffix(text.String(), "Requeuing after 5m without contact; the run may still be active there") {
		t.Errorf("with a lease: %s", text)
	}
}

func TestOrphans(t *testing.T) {
	l := newLab(t)
	l.devices = []api.Device{{ID: nodeA, Strays: []api.Stray{{Token: fsm.Token{RecoveryEpoch: 1, Index: 42}, Experiment: 7, Reason: "run 7 runs elsewhere"}}, Warnings: []string{"look here"}}}
	d := decoded[api.DevicesAnswer](t, l.ask("GET", "/api/devices", tokenViewer, "")).Devices[0]
	if len(d.Strays) != 1 || d.Strays[0].Token.String() != "1-42" || d.Strays[0].Experiment != 7 || len(d.Warnings) != 1 || d.Frozen == nil {
		t.Errorf("the device is %+v", d)
	}
	for _, c := range []struct {
		path, token string
		status      int
	}{
		{"/api/devices/gpu1/strays/1-42/kill", tokenAna, 403},
		{"/api/devices/gpu9/strays/1-42/kill", tokenAdmin, 404},
		{"/api/devices/gpu1/strays/seven/kill", tokenAdmin, 400},
		{"/api/devices/gpu1/strays/1-43/kill", tokenAdmin, 404},
		{"/api/devices/gpu1/orphans/1-42/kill", tokenAna, 403},
		{"/api/devices/gpu1/orphans/1-42/kill", tokenAdmin, 200},
		{"/api/devices/gpu1/strays/1-42/kill", tokenAdmin, 404},
	} {
		if w := l.ask("POST", c.path, c.token, ""); w.Code != c.status {
			t.Errorf("%s: status %d, want %d: %s", c.path, w.Code, c.status, w.Body)
		}
	}
	l.devices[0].Strays = []api.Stray{{Token: fsm.Token{RecoveryEpoch: 1, Index: 44}}}
	if w := l.ask("POST", "/api/devices/gpu1/strays/1-44/kill", tokenAdmin, ""); w.Code != 200 {
		t.Errorf("by the older name: status %d: %s", w.Code, w.Body)
	}
	if !cmp.Equal(l.killed, []string{"1-42 by root", "1-44 by root"}) {
		t.Errorf("killed %v", l.killed)
	}
}

func TestDrainNow(t *testing.T) {
	l := story(t)
	token := l.state.View().Experiment(3).Token
	if w := l.ask("POST", "/api/devices/gpu1/drain", tokenAdmin, ""); w.Code != 200 || !l.state.View().Attempt(token).Preempting.IsZero() {
		t.Errorf("status %d, and what runs is preempted: %+v", w.Code, l.state.View().Attempt(token))
	}
	if w := l.ask("POST", "/api/devices/gpu1/drain", tokenAdmin, `{"now":"yes"}`); w.Code != 400 {
		t.Errorf("status %d for nonsense", w.Code)
	}
	for range 2 { // to ask again is harmless
		w := l.ask("POST", "/api/devices/gpu1/drain", tokenAdmin, `{"now":true}`, api.HeaderKey+": drain-1")
		if w.Code != 200 || l.state.View().Attempt(token).Preempting.String() != "Machine gpu1 was drained by root" {
			t.Errorf("status %d: %+v", w.Code, l.state.View().Attempt(token))
		}
	}
}
