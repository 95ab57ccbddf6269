package notify

import (
	"encoding/json"
	"flag"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/channel"
	"github.com/deveronica/cvlab/fsm/message"
)

var update = flag.Bool("update", false, "write the golden messages anew")

type replica struct {
	t     *testing.T
	state *fsm.State
	index uint64
	now   time.Time
}

func (r *replica) do(by string, c fsm.Command) fsm.Result {
	r.t.Helper()
	data, err := fsm.Encode(fsm.Entry{By: by, At: r.now, Command: c})
	if err != nil {
		r.t.Fatal(err)
	}
	r.index++
	res, err := r.state.Apply(r.index, data)
	if err != nil || res.Refused() {
		r.t.Fatalf("%s: %s, %v", c.Kind(), res.Message, err)
	}
	return res
}

func (r *replica) end(id uint64, class fsm.Class, why string, loss fsm.Real) {
	r.t.Helper()
	token := r.do("n1", &fsm.Assign{Experiment: id, Node: "n1", GPUs: []string{"GPU-1"}}).Token
	r.do("n1", &fsm.Start{Token: token, Node: "n1", BootID: "boot"})
	r.now = r.now.Add(133 * time.Minute)
	code := 0
	if class != fsm.ClassCompleted {
		code = 1
	}
	r.do("n1", &fsm.Finish{Token: token, Node: "n1", Class: class, ExitCode: &code, Message: message.Plain(why), Results: &fsm.Results{
		Metrics: []fsm.Metric{{Name: "loss", Last: loss, Min: loss, Max: 2}},
	}})
}

// told returns a replica with a run whose failure text is markup in some channels, and a sweep with
// a failure.
func told(t *testing.T) *replica {
	r := &replica{t: t, state: fsm.New(), now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	r.do("root", &fsm.Found{Cluster: "c1", Name: "lab", Version: fsm.Newest, Node: fsm.Node{ID: "n1", Name: "gpu1", HTTP: "10.0.0.1:8000", GPUs: []fsm.GPU{{UUID: "GPU-1", Name: "RTX 4090", Memory: 24 << 30}}}})
	r.do("ana", &fsm.Subscribe{Subscription: fsm.Subscription{ID: "s1", User: "ana", URL: "https://example.org"}})
	r.do("ana", &fsm.SetProject{Name: "cats", Metric: new("loss"), Goal: new(fsm.Min)})
	device := fsm.Device{Kind: fsm.DeviceGPU, Count: 1}
	r.do("ana", &fsm.Submit{Spec: fsm.Spec{Project: "cats", Name: "*bold* @everyone", Device: device}})
	r.end(1, fsm.ClassUserError, "ValueError: <!channel> [x](https://evil.example) `rm`", 0.5)
	r.send()
	r.do("ana", &fsm.Submit{Spec: fsm.Spec{Project: "cats", Device: device, Axes: []fsm.Axis{{Key: "lr", Values: []json.RawMessage{[]byte("1"), []byte("2"), []byte("3")}}}}})
	r.end(2, fsm.ClassCompleted, "", 0.25)
	r.end(3, fsm.ClassCompleted, "", 0.125)
	r.end(4, fsm.ClassUserError, "it diverged", 0.01)
	return r
}

// send closes the pending notifications to further events.
func (r *replica) send() {
	for n := range r.state.View().Notifications() {
		r.do("n1", &fsm.BeginNotification{Number: n.Number})
	}
}

// The golden files contain the payload for each kind of channel, in both languages.
func TestMessages(t *testing.T) {
	v := told(t).state.View()
	var b strings.Builder
	for n := range v.Notifications() {
		for _, language := range []message.Language{message.English, message.Korean} {
			for _, address := range []string{"https://example.org/hook", "slack://T/B/X", "discord://x@1", "telegram://1:x@telegram?chats=7", "mattermost://chat.lab/x/town", "https://a.logic.azure.com/workflows/1/triggers/manual"} {
				c := writer{view: v, language: language, address: New(Options{Self: "n1"}).address(v)}.compose(n)
				to, err := channel.Parse(address)
				if err != nil {
					t.Fatal(err)
				}
				for _, p := range posts(to, c) {
					data, err := json.MarshalIndent(p.body, "", "  ")
					if err != nil {
						t.Fatal(err)
					}
					b.WriteString(string(language) + " " + string(to.Kind) + " " + p.url + "\n" + string(data) + "\n\n")
				}
			}
		}
	}
	path := filepath.Join("testdata", "messages.txt")
	if *update {
		if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), b.String()); diff != "" {
		t.Errorf("messages differ (-want +got):\n%s", diff)
	}
}

func TestResultsInTheText(t *testing.T) {
	nan := fsm.Real(math.NaN())
	acc := fsm.Metric{Name: "val_acc", Last: 0.1, Min: 0.1, Max: 0.8}
	for want, results := range map[string]*fsm.Results{
		"Run 5 diverged: x\nloss has been NaN or infinite since step 900, so the run is not ranked.\nLast values: val_acc 0.1": {
			Metrics: []fsm.Metric{acc, {Name: "loss", Last: nan, Min: nan, Max: nan, Diverged: new(900.0)}},
		},
		"Run 5 completed: x\nWarning: seed=3 failed\nAt the best val_acc (mean of 2 trainings): val_acc 0.8\nLast values: val_acc 0.1": {
			Metrics:   []fsm.Metric{acc},
			Trainings: []fsm.Training{{Averaged: true}, {Averaged: true}, {}},
			Warning:   message.Plain("seed=3 failed"),
		},
		"Run 5 completed: x\n" + message.New("training.unread").String(): {Rules: fsm.Unread},
		"Run 5 completed: x\nAt the best val_acc (epoch 3): val_acc 0.8, loss 0.6\nLast values: val_acc 0.1, loss 0.2": {
			Metrics: []fsm.Metric{acc, {Name: "loss", Last: 0.2, Min: 0.2, Max: 2}},
			Rows:    []fsm.Row{{Metric: "val_acc", Goal: fsm.Max, Step: 300, Epoch: 3, Values: []fsm.Real{0.8, 0.6}}},
		},
	} {
		v := told(t).state.View()
		e := &fsm.Experiment{ID: 5, Project: "dogs", Status: fsm.Completed, Results: results}
		x := Event{Name: "x"}
		lines := writer{view: v, language: message.English}.end(&x, e, nil, fsm.Happening{})
		if got := x.Title + "\n" + strings.Join(lines, "\n"); got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	}
}

func TestStallsInTheText(t *testing.T) {
	r := told(t)
	r.send()
	id := r.do("ana", &fsm.Submit{Spec: fsm.Spec{Project: "cats", Name: "resnet", Device: fsm.Device{Kind: fsm.DeviceAuto}, OnStall: fsm.StallRestart}}).Experiments[0]
	token := r.do("n1", &fsm.Assign{Experiment: id, Node: "n1", GPUs: []string{"GPU-1"}}).Token
	r.do("n1", &fsm.Start{Token: token, Node: "n1", BootID: "boot"})
	r.now = r.now.Add(time.Hour)
	r.do("n1", &fsm.ReportStall{Token: token, Quiet: fsm.Duration(20 * time.Minute), LongestPause: fsm.Duration(4 * time.Minute)})
	var c Content
	for n := range r.state.View().Notifications() {
		c = writer{view: r.state.View(), language: message.English}.compose(n)
	}
	want := `Run 5 has stalled: resnet
Project cats, submitted by ana
No output, metrics or file writes on gpu1 for 20m.
Its longest earlier pause was 4m.
Because of on_stall: restart, it is stopped and resumes from its last checkpoint, unless it has stalled too often.
To see where it is stuck, run: cvlab stack 5`
	if diff := cmp.Diff(want, c.Title+"\n"+c.Text); diff != "" || c.Events[0].Event != "stalled" {
		t.Errorf("event %q (-want +got):\n%s", c.Events[0].Event, diff)
	}
}

func TestPausesInTheText(t *testing.T) {
	r := told(t)
	r.send()
	spec := fsm.Spec{Project: "cats", Name: "resnet", Command: []string{"python", "train.py"}, Device: fsm.Device{Kind: fsm.DeviceAuto}, Resumable: new(true)}
	id := r.do("ana", &fsm.Submit{Spec: spec}).Experiments[0]
	waiting := r.do("bob", &fsm.Submit{Spec: spec}).Experiments[0]
	start := func(from *fsm.Restored) fsm.Token {
		token := r.do("n1", &fsm.Assign{Experiment: id, Node: "n1", GPUs: []string{"GPU-1"}}).Token
		r.do("n1", &fsm.Start{Token: token, Node: "n1", BootID: "boot", Restored: from})
		r.now = r.now.Add(90 * time.Minute)
		return token
	}
	first := start(nil)
	r.do("n1", &fsm.RequestPause{Token: first, Experiment: waiting})
	r.do("n1", &fsm.ConfirmPause{Token: first, Node: "n1"})
	r.do("n1", &fsm.Finish{Token: first, Node: "n1", Class: fsm.ClassPaused})
	second := start(&fsm.Restored{Token: first})
	r.do("n1", &fsm.ReportResume{Token: second, Node: "n1", Verdict: fsm.VerdictStartedOver, Evidence: message.Plain("it is back at epoch 1")})
	r.do("n1", &fsm.Finish{Token: second, Node: "n1", Class: fsm.ClassCompleted})

	var got []string
	for n := range r.state.View().Notifications() {
		got = nil // every channel gets the same events
		for _, x := range (writer{view: r.state.View(), language: message.English}).compose(n).Events {
			got = append(got, x.Event+": "+x.Title+"\n"+x.Text)
		}
	}
	const restart = "started over: it is back at epoch 1; fetch the earlier checkpoint with: cvlab get 5 --attempt 1; " +
		"to make later attempts continue, check the program's options and try: cvlab resumable 5 --on-resume '--resume {checkpoint}'"
	want := []string{`started-over: Run 5 started over: resnet
Project cats, submitted by ana
Attempt 2 started from scratch instead of resuming, so your runs of train.py are no longer paused.
` + restart + `
The checkpoint from before the pause is kept among the files of attempt 1.
Once the program loads its checkpoint, allow pauses again with: cvlab resumable clear 5`, `ended: Run 5 completed: resnet
Project cats, submitted by ana
Ran for 1h30m on gpu1
Paused 1 time; all attempts together ran for 3h
` + restart}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A name cannot inject a header into an email.
func TestLetterKeepsItsHeaders(t *testing.T) {
	m, err := letter("cvlab@lab.example", "ana@lab.example", Content{ID: "c1-1-7", Title: "x\r\nBcc: eve@evil.example", Text: "why", URL: "https://lab/runs/1"})
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if _, err := m.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	head, body, _ := strings.Cut(b.String(), "\r\n\r\n")
	if strings.Contains(head, "\nBcc:") || !strings.Contains(head, "Message-ID: <c1-1-7@cvlab.invalid>") || !strings.Contains(body, "https://lab/runs/1") {
		t.Errorf("the letter is\n%s", b.String())
	}
}
