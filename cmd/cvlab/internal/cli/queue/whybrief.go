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
	more := fmt.Sprintf("More: cvlab why %d --details", x.ID)
	switch x.Status {
	case fsm.Failed:
		more = fmt.Sprintf("Output: cvlab logs %d · After a fix: cvlab rerun %[1]d --current · %s", x.ID, more)
	case fsm.Running:
		more = fmt.Sprintf("Where it spends its time: cvlab stack %d · %s", x.ID, more)
	}
	for _, text := range []string{x.Headline(now), x.Activity, mainFact(x, now)} {
		if text != "" {
			lines = append(lines, term.WrapAdvice(oneLine(text), width)...)
		}
	}
	return append(lines, term.Wrap(more, cmp.Or(width, math.MaxInt))...)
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
