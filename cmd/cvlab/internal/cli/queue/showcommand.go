package queue

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// shownParameters is the number of received values that show prints.
const shownParameters = 20

// printCommand prints an experiment's command, and what its program received.
func printCommand(line func(key, value string), d *api.Detail) {
	submitted := cmp.Or(d.Spec.Shell, strings.Join(d.Spec.Command, " "), "cvlab-kit")
	line("command", cmp.Or(d.CommandLine, submitted))
	received := display.Params(d.Received[:min(len(d.Received), shownParameters)])
	if more := len(d.Received) - shownParameters; more > 0 {
		received += fmt.Sprintf(", and %d more with --json", more)
	}
	line("received", received)
	for _, m := range d.Mismatches {
		line("warning", m.Sentence)
	}
}

// printOptions prints the options of an experiment. Its texts keep their lines.
func printOptions(line func(key, value string), options api.Params) {
	isText := func(p fsm.Param) bool { return p.Key == "script" || p.Key == "stdin" }
	line("options", display.Params(slices.DeleteFunc(slices.Clone(options), isText)))
	for _, p := range options {
		var text string
		if isText(p) && json.Unmarshal(p.Value, &text) == nil {
			line(p.Key, text)
		}
	}
}
