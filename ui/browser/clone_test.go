//go:build full

package browser

import (
	"fmt"
	"net/url"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// asked returns the spec with which an experiment was submitted.
func (l *lab) asked(id uint64) *fsm.Spec {
	v := l.state.View()
	return v.Spec(v.Experiment(id))
}

// add submits the editor's content once its plan has loaded.
func (x *tab) add(told string) {
	x.t.Helper()
	x.until(`document.querySelector(".submit .main").ariaDisabled === "false"`)
	x.press("Ctrl+Enter")
	x.read(told, ".toasts")
}

func TestClone(t *testing.T) {
	l := newLab(t)
	two := 2
	sweep := l.submit("minji", "", spec.Request{
		Command: []string{"python", "train.py", "{--lr}", "--api-key", "s3cret-of-minji"}, Set: []string{"lr=[0.1, 0.01, 0.001]"}, Env: map[string]string{"MODE": "fast", "DEBUG": "1"},
		Project: "cats", Name: "lr {{lr}}", Priority: "high", GPUs: &two, Retries: &two, Preemptible: true, Where: map[string]string{"zone": "b"},
	})
	x := l.openAs("minji", fsm.Member, "/execute")
	x.clearConfig()
	x.write("# half an idea")

	t.Run("one experiment of a sweep comes with all that it had, and the draft before is kept", func(t *testing.T) {
		x.walk(fmt.Sprintf("/execute?from=%d", sweep[1]))
		x.read("Previous config saved to Drafts", ".toasts")
		x.read("python train.py --lr 0.01 --api-key hidden_value", ".plan .command")
		x.read("1 run", ".plan")
		x.until(`document.querySelector("[name=priority]").value === "high" && document.querySelector("[name=preemptible]").checked`)
		x.goTo("/execute") // everything survives a reload
		x.read("api-key: hidden here", ".origin")
		x.read("cats · lr 0.01", ".plan")
		x.accessible()
		x.pictures("clone")
		x.click("[aria-label='Run without DEBUG']")
		x.add("#4 queued")
		got, was := l.asked(4), l.asked(sweep[1])
		if !slices.Equal(got.Command, was.Command) || got.Device.Count != 2 || got.Priority != fsm.High || got.Retries != 2 || !got.Preemptible || got.Where["zone"] != "b" ||
			fmt.Sprint(got.Env) != "map[MODE:fast]" || got.Project != "cats" || got.Rerun != sweep[1] {
			t.Errorf("the clone asks for %+v", got)
		}
		x.click("button", "Drafts")
		x.click(".menu button", "half an idea")
		x.read("# half an idea", ".cm-content")
		x.until(`!document.querySelector(".origin")`)
	})
	t.Run("a link changes values, and a list makes a sweep", func(t *testing.T) {
		x.walk("/execute?" + url.Values{"from": {"2"}, "set": {"lr=[0.003, 0.03]", "sed=1"}}.Encode())
		x.read("2 runs", ".plan")
		x.read("Not in the original config: sed", ".origin")
		x.click(".options summary")
		x.click("[name=preemptible]")
		x.add("2 runs queued")
		if got := l.asked(6); got.Preemptible || string(got.Params(1)[0].Value) != "0.03" {
			t.Errorf("the sweep asks for %+v", got)
		}
		x.see(".toast a[href='/projects/cats?sweep=5']")
		x.walk("/execute?from=2")
		x.click(".origin a", "entire sweep")
		x.read("Rerun of sweep #1", ".origin")
	})
	t.Run("a link that cannot work says why, and leaves the draft", func(t *testing.T) {
		x.allow("/api/queue/99/draft")
		x.walk("/execute?from=99")
		x.read("Could not load #99: run 99 does not exist", ".toasts")
		x.read("train.py", ".cm-content")
	})
	t.Run("another member is told which values to give", func(t *testing.T) {
		y := l.openAs("jun", fsm.Member, "/execute?from=1")
		y.read("Not copied because the values belong to minji: DEBUG, MODE", ".origin")
		y.read("Replace each hidden_value with your own", ".origin")
		y.allow("403")
		y.add("contains minji's secrets")
	})
}
