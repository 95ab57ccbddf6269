package server

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// A mistyped name of a machine, or more GPUs than any has, is taken, and said at once.
func TestWhatNoMachineHasIsSaid(t *testing.T) {
	l := story(t)
	for body, want := range map[string]string{
		`{"command":["true"],"device":"gpu9"}`:    "no machine is named gpu9",
		`{"command":["true"],"gpus":9}`:           "no machine has 9 GPUs",
		`{"command":["true"],"gpu_memory":"80G"}`: "even idle machines could not run this: no eligible machine (gpu1: no GPU with 80 GiB or more)",
		`{"command":["true"],"device":"gpu1"}`:    "",
		`{"command":["true"],"gpus":1}`:           "",
		`{"command":["true"],"device":"cpu"}`:     "",
	} {
		a := decoded[api.Added](t, l.ask("POST", "/api/queue/add", tokenAna, body))
		if len(a.Warnings) > 0 != (want != "") || want != "" && a.Warnings[0].Message != want {
			t.Errorf("%s: warned of %v, want %q", body, a.Warnings, want)
		}
	}
}

// Whoever names what is not there hears where to look.
func TestNotFoundSaysWhereToLook(t *testing.T) {
	l := story(t)
	for _, c := range []struct{ method, path, body, want string }{
		{"POST", "/api/queue/bulk", `{"action":"cancel","ids":[99]}`, "cvlab queue --all"},
		{"DELETE", "/api/tokens/nobody", "", "cvlab token list"},
	} {
		if w := l.ask(c.method, c.path, tokenAdmin, c.body); w.Code != 404 || !strings.Contains(decoded[api.Error](t, w).Hint, c.want) {
			t.Errorf("%s: status %d, %s", c.path, w.Code, w.Body)
		}
	}
}

func TestWhyWarnsOfAnInvalidAttempt(t *testing.T) {
	l := story(t)
	l.apply(&fsm.Observe{Token: l.state.View().Experiment(3).Token, Node: nodeA, Invalid: message.Plain("no kernel")})
	if x := decoded[api.Explanation](t, l.ask("GET", "/api/queue/3/why", tokenViewer, "")); !strings.Contains(x.Conditions.Find(api.ConditionWarning).Message, "no kernel") {
		t.Errorf("the warning is %q", x.Conditions.Find(api.ConditionWarning).Message)
	}
}
