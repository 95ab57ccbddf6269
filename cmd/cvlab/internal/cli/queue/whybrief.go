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

// briefWhy returns the headline, the most useful other fact, and where to find more. It shortens
// none of them, because a remedy is at the end of its sentence. A width of 0 means no limit.
func briefWhy(x api.Explanation, width int, now time.Time) (lines []string) {
	for _, text := range []string{x.Headline(now), x.Activity, mainFact(x, now)} {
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
	switch x.Status {
	case fsm.Failed:
		commands = append(commands, fmt.Sprintf("Output: cvlab logs %d", x.ID), fmt.Sprintf("After a fix: cvlab rerun %d --current", x.ID))
	case fsm.Running:
		commands = append(commands, fmt.Sprintf("Where it spends its time: cvlab stack %d", x.ID))
	}
	commands = append(commands, fmt.Sprintf("More: cvlab why %d --details", x.ID))
	for len(commands) > 1 && term.Columns(strings.Join(commands, " · ")) > width {
		commands = commands[:len(commands)-1]
	}
	return strings.Join(commands, " · ")
}

// mainFact returns what matters most after the headline: a problem, or else what happens next.
func mainFact(x api.Explanation, now time.Time) string {
	switch {
	case x.Status != fsm.Pending && len(x.Hints) > 0: // it names the cause
		return x.Hints[0]
	case x.Stall != nil:
		return x.Stall.Sentence
	case x.Warning != "":
		return x.Warning
	case x.Pausing != nil:
		return x.Pausing.Reason
	case x.Slow != nil:
		return x.Slow.Sentence
	case x.Outage != nil:
		return x.Outage.Text(now)
	case x.Requeued != "":
		return x.Requeued
	case x.LoaderWait != nil:
		return x.LoaderWait.Sentence
	case len(x.Hints) > 0:
		return x.Hints[0]
	case x.Start != "":
		return "To start it: " + x.Start
	case x.Left != nil:
		return "Expected to finish " + x.Left.Text(now)
	}
	return cmp.Or(x.Details()...)
}

func oneLine(text string) string { return term.Plain(strings.Join(strings.Fields(text), " ")) }
