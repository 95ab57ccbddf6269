//go:build full

package browser

import (
	"fmt"
	"maps"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestTheFirstPageSaysHowItIsGoing(t *testing.T) {
	l, id := story(t)
	token := l.state.View().Experiment(id).Token
	pictures := samples(t, "vis", 3, 2, 0)
	l.change(func() { maps.Copy(l.files[token], pictures) })
	var results fsm.Results
	for _, name := range []string{"epoch", "lr", "per_class/acc_bike", "per_class/acc_bird", "per_class/acc_boat", "per_class/acc_bus", "train_loss", "val_acc", "val_loss"} {
		results.Metrics = append(results.Metrics, fsm.Metric{Name: name, Last: 0.5, Min: 0.1, Max: 0.9})
	}
	node := l.state.View().Attempt(token).Node
	l.apply(node, &fsm.Measure{Node: node, Runs: []fsm.Measured{{Token: token, Results: results}}})
	x := l.open(fmt.Sprintf("/runs/%d", id))
	x.until(`[...document.querySelectorAll(".about .metric .muted")].map((e) => e.innerText).join() === "val_acc,val_loss,train_loss"`)
	x.match(`val_acc Last .* val_loss Last .* train_loss Last`, ".overview .charts")
	x.loaded(".latest img", "vis/epoch3/img_00.png")
	x.read("epoch 61 train_loss", ".log.last")
	if bottom := eval[float64](x, `document.querySelector(".log.last").getBoundingClientRect().bottom`); bottom > 900 {
		t.Errorf("the last lines end at %v, below the window", bottom)
	}
	x.pictures("run-first")

	newer := sample(t, 4, 0)
	l.change(func() { l.files[token]["vis/epoch4/img_00.png"] = newer })
	l.print(token, "a new line\n")
	x.read("a new line", ".log.last")
	x.loaded(".latest img", "vis/epoch4/img_00.png")

	x.steadyOnPhone(fmt.Sprintf("/runs/%d", id), "train_loss", ".chart")
}

func TestACancelledRunSaysWhy(t *testing.T) {
	l := newLab(t)
	id := l.submit("minji", vit, spec.Request{})[1]
	l.apply("minji", &fsm.Cancel{Experiments: []uint64{id}})
	x := l.open(fmt.Sprintf("/runs/%d", id))
	x.read("minji", ".about .why")
	x.read("Cancelled", ".timeline")
	x.see(`.about a[href="/projects/vit-small?sweep=1"]`)
}

func TestNotesAreSavedAsOneTypes(t *testing.T) {
	l := newLab(t)
	id, _ := running(l, "")
	x := l.open(fmt.Sprintf("/runs/%d", id))
	stored := func(want string) {
		t.Helper()
		x.until(fmt.Sprintf(`fetch("/api/queue/%d").then((r) => r.json()).then((e) => e.tags + "|" + e.notes === %s)`, id, quoted(want)))
	}
	x.read("Tags and notes", ".words")
	x.click(".words input")
	x.write("paper, ")
	stored("paper|")
	x.write("keep")
	x.press("Tab")
	x.write("warm-up")
	x.read("Saved", ".words")
	stored("paper,keep|warm-up")

	// Leaving immediately, by link or by reload, loses no input.
	x.write(" is")
	x.hurry(func() { x.click(".tabs a", "Log") })
	stored("paper,keep|warm-up is")
	x.press("1")
	x.read("Tags and notes", ".words")
	x.click(".words textarea")
	x.write(" short")
	x.hurry(func() { x.goTo(fmt.Sprintf("/runs/%d?tab=config", id)) })
	stored("paper,keep|warm-up is short")

	// A concurrent edit by another user is not overwritten.
	x.allow("422", "412") // 412 if the other edit falls between reading and saving
	x.press("1")
	x.read("Tags and notes", ".words")
	x.click(".words textarea")
	set := func(text string) {
		eval[bool](x, `((e) => { e.value = `+text+`; return e.dispatchEvent(new Event("input", { bubbles: true })) })(document.querySelector(".words textarea"))`)
	}
	set(`"가".repeat(700)`) // too long to save, so the editor stays open
	x.read("100 bytes over the limit", ".words")
	l.apply("sua", &fsm.Annotate{Experiments: []uint64{id}, Notes: new("theirs")})
	set(`"mine"`)
	x.read("theirs", ".conflict")
	stored("paper,keep|theirs")
	x.click(".conflict button", "Keep both")
	stored("paper,keep|theirs\nmine")
}

func TestTheLogByEpochAndByLevel(t *testing.T) {
	l := newLab(t)
	id, token := running(l, training(31))
	x := l.open(fmt.Sprintf("/runs/%d?tab=log", id))
	x.tabUntil(".log select")
	x.press("ArrowDown")
	x.until(`document.querySelectorAll(".log .fold").length === 31 && document.querySelectorAll(".log .logline").length === 33`)
	x.click(".log .fold", "epoch 9 ")
	x.read("epoch 9 train_loss", ".log")
	x.picture("run-folds")
	x.tabUntil(".log select")
	x.press("ArrowDown")
	x.until(`document.querySelectorAll(".log .logline").length === 3`)
	l.print(token, "ValueError: no\n")
	x.click(".log .logline:nth-child(4) a")
	x.read("ValueError", ".log .chosen")
	x.read("epoch 30 train_loss", ".log")
}
