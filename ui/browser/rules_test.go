//go:build full

package browser

import (
	"fmt"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

func TestReadANumberFromTheLog(t *testing.T) {
	l := newLab(t)
	const output = "12:00:01 [val] loss 0.5, \x1b[1mgain\x1b[0m: 0.25, n 7\n12:00:02 [val] loss 0.4, gain: 0.75, n 7\ndone\n"
	id, token := running(l, output)
	l.change(func() { l.files[token] = map[string]written{runs.Output: {data: output}} })
	x := l.open(fmt.Sprintf("/runs/%d?tab=log", id))
	x.read("done", ".log .lines")

	x.module("rules", `export * from "./log/propose"`)
	for line, want := range map[string]string{
		"mAP@all = 0.5": "mAP@all = {mAP@all}",
		"Train Loss: 0.7 | Val Loss: 0.2 | Dice: 0.9":   "Val ... Dice: {val/Dice}",
		"{'loss': 2.5, 'eval_f1': 0.5}":                 "'eval_f1': {eval_f1}",
		"epoch 3 took 12.5s, Top-1 acc is 81.5%":        "Top-1 acc is {acc}",
		"      all    128   1,929   0.64":               "all {} {} {value}",
		"AP @[ IoU=0.50:0.95 | maxDets=100 ] = 4.2e-01": "AP @[ IoU=0.50:0.95 | maxDets=100 ] = {value}",
	} {
		if got := eval[string](x, fmt.Sprintf(`rules.propose(%s, rules.numbersIn(%[1]s).at(-1))`, quoted(line))); got != want {
			t.Errorf("%s: proposed %q, want %q", line, got, want)
		}
	}

	// Without a selection, the numbers of the last line that has any are buttons.
	x.click(".log .tools button", "Read a number")
	x.until(`document.querySelector("[name=rule]")?.value === "val ... n {val/n}"`)
	x.tabTo("0.4")
	x.press("Enter")
	x.read("val/loss=0.5", "dialog")
	x.press("Escape")
	x.until(`!document.querySelector("dialog[open]")`)

	eval[bool](x, `(() => { const text = document.querySelector('[data-line="1"] > span').lastChild; getSelection().setBaseAndExtent(text, 2, text, 6); return true })()`)
	x.click(".log .tools button.main", "Read a number")
	x.read("val/gain=0.75", "dialog")
	x.see("dialog button.main:disabled") // the name implies no direction
	x.choose("dialog select", "max")
	x.accessible()
	x.click("dialog button.main")
	x.read("Rule added")
	p := l.state.View().Project("vit-small")
	if !slices.Equal(p.Rules, []string{"val ... gain: {val/gain}"}) || p.Metric != "val/gain" || p.Goal != fsm.Max {
		t.Fatalf("the project is %+v", p)
	}

	l.apply("minji", &fsm.SetProject{Name: "vit-small", Metric: new("AP")})
	x.goTo("/projects/vit-small")
	x.click(`.sieve [aria-label="More"]`)
	x.click("[role=menuitem]", "Reading rules")
	x.submitUntouched("log/rules.tsx", "dialog [name=rule]")
	x.click("dialog .stored button", "Remove")
	x.until(`!document.querySelector("dialog .stored")`)
	x.read("has a result named AP", ".remark.warn")
}
