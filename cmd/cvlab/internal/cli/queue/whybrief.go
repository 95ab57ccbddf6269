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

// briefLines is the height of an explanation without --details.
const briefLines = 3

// briefWhy returns the headline, the most useful other fact, and where to find more. A width of 0
// means no limit.
func briefWhy(x api.Explanation, width int, now time.Time) []string {
	width = cmp.Or(width, math.MaxInt)
	lines := term.Wrap(oneLine(x.Headline(now)), width)
	if x.Status != fsm.Pending && len(x.Hints) > 0 { // it names the cause, and may end with a command
		return append(clip(lines, briefLines-1, width), oneLine(x.Hints[0]))
	}
	if fact := oneLine(mainFact(x, now)); fact != "" {
		lines = append(clip(lines, briefLines-1, width), term.Wrap(fact, width)...)
	}
	if len(lines) >= briefLines {
		const more = " (see --details)"
		lines = clip(lines, briefLines, width-len(more))
		if last := &lines[briefLines-1]; term.Columns(*last+more) <= width {
			*last += more
		}
		return lines
	}
	more := fmt.Sprintf("More: cvlab why %d --details", x.ID)
	if x.Status == fsm.Failed {
		more = fmt.Sprintf("Output: cvlab logs %d · %s", x.ID, more)
	}
	return append(lines, more)
}

// mainFact returns what matters most after the headline: a problem, or else what happens next.
func mainFact(x api.Explanation, now time.Time) string {
	switch {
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

// clip returns at most n lines. If it omits text, the last line has at most lastWidth columns.
func clip(lines []string, n, lastWidth int) []string {
	if len(lines) <= n {
		return lines
	}
	return append(lines[:n-1], term.Ellipsize(strings.Join(lines[n-1:], " "), lastWidth))
}
