package server

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/submit"
)

// TestWhatCannotStartIsAskedAbout checks that an interactive client is warned of mistakes before
// anything is queued. Other clients are served as usual.
func TestWhatCannotStartIsAskedAbout(t *testing.T) {
	l := newLab(t)
	add := func(config, ask string) (int, api.Error) {
		body, err := json.Marshal(api.AddRequest{Config: config})
		if err != nil {
			t.Fatal(err)
		}
		w := l.ask("POST", "/api/queue/add", tokenAna, string(body), api.HeaderAsk+": "+ask)
		return w.Code, decoded[api.Error](t, w)
	}
	many := "agent: a\nseed: [" + strings.Repeat("1, ", submit.AskAbove) + "2]\n"
	for _, c := range []struct{ name, config, ask, says string }{
		{"a list that is data", "MODEL: {SIZES: [1, 2, 3]}", api.AskMistakes, "none of these 3 runs can start: nothing to run: this config is for detectron2"},
		{"a W&B sweep", "method: grid\nparameters: {lr: {values: [1, 2]}}", api.AskMistakes, "W&B"},
		{"a single one of YOLO", "nc: 3\nnames: a", api.AskMistakes, "YOLO"},
		{"no agent", "lr: [1, 2]", api.AskAll, "no cvlab-kit agent and no command"},
		{"no agent, and nobody to ask", "lr: [1, 2]", "", ""},
		{"one without an agent", "lr: 1", api.AskAll, ""},
		{"a command", "lr: [1, 2]\ncvlab: {command: [x, \"{lr}\"]}", api.AskAll, ""},
		{"very many", many, api.AskAll, "this submission creates 51 runs"},
		{"very many, by a script", many, api.AskMistakes, ""},
	} {
		code, e := add(c.config, c.ask)
		isAsked := code == api.StatusAsk && strings.Contains(e.Detail, c.says)
		if (c.says == "" && code != http.StatusCreated) || (c.says != "" && !isAsked) {
			t.Errorf("%s: %d %s, want %q", c.name, code, e.Detail, c.says)
		}
	}
	if p := decoded[api.Preview](t, l.ask("POST", "/api/queue/preview", tokenAna, `{"config":"lr: [1, 2]"}`)); p.Mistake == nil || !strings.Contains(p.Mistake.Hint, "agent: supervised") {
		t.Errorf("the preview says %+v", p.Mistake)
	}
	l.apply(&fsm.Update{Node: fsm.Node{ID: nodeA, Name: "gpu1", Kit: true}})
	if code, e := add("lr: [1, 2]", api.AskAll); code != http.StatusCreated {
		t.Errorf("with a machine whose kit may be anything: %d %s", code, e.Detail)
	}
}

// TestSubmittedAfterAFailure checks that a submission warns of experiments that can never start,
// and that a retry lists the experiments it requeues.
func TestSubmittedAfterAFailure(t *testing.T) {
	l := newLab(t)
	first := l.submit("ana", fsm.Spec{Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}})
	l.finish(l.start(first), fsm.ClassUserError, 1)
	w := l.ask("POST", "/api/queue/add", tokenAna, `{"command":["evaluate"],"after":[1]}`)
	if out := decoded[api.Added](t, w); w.Code != http.StatusCreated || len(out.Warnings) != 1 || !strings.Contains(out.Warnings[0].Message, "dependency #1 has already finished (failed)") {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	w = l.ask("POST", "/api/queue/add", tokenAna, `{"command":["tidy"],"after_any":[1],"after_failure":[1]}`)
	if out := decoded[api.Added](t, w); w.Code != http.StatusCreated || len(out.Warnings) > 0 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	if d := decoded[api.Detail](t, l.ask("GET", "/api/queue/3", tokenAna, "")); len(d.Spec.AfterAny) != 1 || len(d.Spec.AfterFailure) != 1 {
		t.Errorf("it is shown as %+v", d.Spec)
	}
	l.apply(&fsm.Cancel{Experiments: []uint64{2}, Reason: message.New("plan.dependency_failed", "experiment", 1)})
	w = l.ask("POST", "/api/queue/bulk", tokenAna, `{"action":"retry","ids":[1]}`)
	if out := decoded[api.Changed](t, w); !strings.Contains(out.Message, "also retried") || l.state.View().Experiment(2).Status != fsm.Pending {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestDoubtsAreConfirmedOnlyByUsers(t *testing.T) {
	l := newLab(t)
	for body, hint := range map[string]string{
		`{"command":["train","{--seed}"],"set":["seed=1,2,3"]}`:   "--set 'seed=[1,2,3]'",
		`{"command":["train"],"set":["seed=[1,2,3]"]}`:            "{--seed}",
		`{"command":["train","{--seed}"],"set":["seed=[1,2,3]"]}`: "",
	} {
		doubts := decoded[api.Preview](t, l.ask("POST", "/api/queue/preview", tokenAna, body)).Doubts
		asked := l.ask("POST", "/api/queue/add", tokenAna, body, api.HeaderAsk+": "+api.AskAll)
		switch {
		case hint == "" && (len(doubts) > 0 || asked.Code != http.StatusCreated):
			t.Errorf("%s: doubts %v and status %d, want none", body, doubts, asked.Code)
		case hint == "":
		case len(doubts) != 1 || !strings.Contains(doubts[0].Hint, hint):
			t.Errorf("%s: doubts %v, want the hint %s", body, doubts, hint)
		case asked.Code != api.StatusAsk || !strings.Contains(asked.Body.String(), hint):
			t.Errorf("%s: %d %s, want a question with %s", body, asked.Code, asked.Body, hint)
		}
		if w := l.ask("POST", "/api/queue/add", tokenAna, body, api.HeaderAsk+": "+api.AskMistakes); w.Code != http.StatusCreated {
			t.Errorf("%s: a script got %d %s", body, w.Code, w.Body)
		}
	}
}
