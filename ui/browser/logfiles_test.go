//go:build full

package browser

import (
	"fmt"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

func TestRunThatPrintsToAFile(t *testing.T) {
	l := newLab(t)
	id, token := running(l, "")
	node := l.state.View().Attempt(token).Node
	write := func(text string) {
		l.change(func() { l.files[token] = map[string]written{runs.Output: {}, "code/train.log": {data: text}} })
	}
	write("first seed\n")
	l.apply(node, &fsm.Observe{Token: token, Node: node, Logs: []string{"code/train.log"}})
	x := l.open(fmt.Sprintf("/runs/%d?tab=log", id))
	x.read("first seed", ".log .lines")
	write("first seed\ndone\n")
	x.read("done", ".log .lines")
	write("gain: 0.25\n")
	x.read("gain: 0.25", `[data-line="1"]`)
	x.accessible()

	x.click(".log .tools button", "Read a number")
	x.read("gain=0.25", "dialog")
	x.press("Escape")
	x.until(`!document.querySelector("dialog[open]")`)

	x.choose("select[name=log]", "")
	l.print(token, "from the script\n")
	x.read("from the script", ".log .lines")

	seed := fsm.Training{Program: "train.py", State: fsm.TrainingFinished, Averaged: true}
	l.apply(node, &fsm.Finish{Token: token, Node: node, Class: fsm.ClassCompleted, Results: &fsm.Results{Trainings: []fsm.Training{seed, seed}}})
	x.read(fmt.Sprintf("%d.2:best", id), ".best-checkpoint")
}
