package server

import (
	"regexp"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Every line is a comment or a value, and what somebody called a card cannot break out of its label.
func TestPrometheus(t *testing.T) {
	l := story(t)
	l.devices = []api.Device{{ID: nodeA, State: "active", CPU: api.CPU{Utilization: 50}, GPUs: []api.GPU{
		{UUID: "GPU-x", Index: 3, Name: "A \"fast\"\ncard\\", State: "idle", Utilization: 25, MemoryUsed: 7},
		{UUID: "MIG-y", Index: 4, State: "idle", UtilizationUnknown: true, MemoryUsed: 9},
		{UUID: "GPU-z", Index: 5, State: "lost"},
	}}}
	w := l.ask("GET", "/metrics", tokenViewer, "")
	text := w.Body.String()
	if w.Code != 200 || !strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain; version=0.0.4") {
		t.Fatalf("status %d, type %q", w.Code, w.Header().Get("Content-Type"))
	}
	line := regexp.MustCompile(`^(# (HELP|TYPE) cvlab_\w+ .+|cvlab_\w+(\{\w+="([^"\\]|\\.)*"(,\w+="([^"\\]|\\.)*")*\})? [-+.0-9eE]+)$`)
	for s := range strings.Lines(text) {
		if !line.MatchString(strings.TrimSuffix(s, "\n")) {
			t.Errorf("not in Prometheus's format: %q", s)
		}
	}
	for _, want := range []string{
		`cvlab_machine_cpu_ratio{machine="gpu1"} 0.5`,
		`cvlab_gpu_utilization_ratio{machine="gpu1",gpu="3",uuid="GPU-x",model="A \"fast\"\ncard\\"} 0.25`,
		`cvlab_gpu_memory_used_bytes{machine="gpu1",gpu="4",uuid="MIG-y",model=""} 9`,
		`cvlab_gpu_healthy{machine="gpu1",gpu="4",uuid="MIG-y",model=""} 1`,
		`cvlab_gpu_healthy{machine="gpu1",gpu="5",uuid="GPU-z",model=""} 0`,
		`cvlab_gpu_state{machine="gpu1",gpu="5",uuid="GPU-z",model="",state="lost"} 1`,
		`cvlab_experiments{status="failed"} `,
		`cvlab_cluster_healthy `,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is not in\n%s", want, text)
		}
	}
	for _, unknown := range []string{`utilization_ratio{machine="gpu1",gpu="4"`, `utilization_ratio{machine="gpu1",gpu="5"`, `celsius{machine="gpu1",gpu="5"`} {
		if strings.Contains(text, unknown) {
			t.Errorf("%s has a value although it is unknown", unknown)
		}
	}
	l.devices[0].State = "lost"
	if text := l.ask("GET", "/metrics", tokenViewer, "").Body.String(); strings.Contains(text, `cpu_ratio{machine="gpu1"`) || strings.Contains(text, `utilization_ratio{machine="gpu1"`) ||
		!strings.Contains(text, `cvlab_machine_active{machine="gpu1"} 0`) {
		t.Errorf("of a machine that is gone:\n%s", text)
	}
	if w := l.ask("GET", "/metrics", "", ""); w.Code != 401 {
		t.Errorf("without a token: status %d, want 401", w.Code)
	}
}

// A backup is what a new state can be made from, and only an administrator gets it.
func TestBackup(t *testing.T) {
	l := newLab(t)
	l.finish(l.start(l.submit("ana", fsm.Spec{Shell: "train", Env: map[string]string{"BATCH": "256"}})), fsm.ClassCompleted, 0)
	l.submit("bob", fsm.Spec{Config: "lr: 0.1"})
	if w := l.ask("GET", "/api/cluster/backup", tokenAna, ""); w.Code != 403 {
		t.Errorf("as a member: status %d, want 403", w.Code)
	}
	w := l.ask("GET", "/api/cluster/backup", tokenAdmin, "")
	state := fsm.New()
	if err := state.Restore(w.Body); err != nil || state.View().Digest() != l.state.View().Digest() {
		t.Errorf("the backup gives another state (%v)", err)
	}
}
