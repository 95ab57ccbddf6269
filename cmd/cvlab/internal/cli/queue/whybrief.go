package queue

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// briefWhy returns the headline, the worst condition or else the outlook, and where to find more.
// It shortens none of them, because a remedy may end a sentence. A width of 0 means no limit.
func briefWhy(x api.Explanation, width int, now time.Time) (lines []string) {
	worst := x.Conditions.Worst()
	fact := worst.Text(now)
	if fact == "" {
		fact = outlook(x, now)
	}
	for _, text := range []string{x.Headline(now), x.Activity, fact, worst.Remedy} {
		if text != "" {
			lines = append(lines, term.WrapAdvice(oneLine(text), width)...)
		}
	}
	return append(lines, nextCommands(x, cmp.Or(width, math.MaxInt)))
}

// nextCommands returns one line of commands to try next. It omits the last ones rather than break
// a command in two.
func nextCommands(x api.Explanation, width int) string {
	var commands []string
	switch {
	case x.Status == fsm.Failed:
		commands = append(commands, fmt.Sprintf("Output: cvlab logs %d", x.ID), fmt.Sprintf("After a fix: cvlab rerun %d --current", x.ID))
	case x.Status == fsm.Running && !x.Conditions.Has(api.ConditionStalled): // its remedy has the command
		commands = append(commands, fmt.Sprintf("Where it spends its time: cvlab stack %d", x.ID))
	}
	commands = append(commands, fmt.Sprintf("More: cvlab why %d --details", x.ID))
	for len(commands) > 1 && term.Columns(strings.Join(commands, " · ")) > width {
		commands = commands[:len(commands)-1]
	}
	return strings.Join(commands, " · ")
}

// outlook says what happens next to a run without conditions.
func outlook(x api.Explanation, now time.Time) string {
	switch {
	case len(x.Hints) > 0:
		return x.Hints[0]
	case x.Start != "":
		return "To start it: " + x.Start
	case x.Left != nil:
		return "Expected to finish " + x.Left.Text(now)
	}
	return x.Subtitle()
}

func oneLine(text string) string { return term.Plain(strings.Join(strings.Fields(text), " ")) }
