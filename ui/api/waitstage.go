package api

import (
	"fmt"
	"regexp"
	"sync"
)

// changing matches the figures in a wait reason that change by themselves: ages, delays and sizes.
var changing = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\b(\d+(\.\d+)?(ms|[dhms]))+\b|\b\d+(\.\d+)? ?([KMGT]i)?B\b`)
})

// WaitStage identifies why an experiment is waiting. Unlike Reason, it stays the same while only
// time passes, so a program that reports a wait prints Reason whenever WaitStage changes. A
// transfer has one stage for each tenth of its progress.
func (e Experiment) WaitStage() string {
	if t := e.Transfer; t != nil {
		return fmt.Sprint(t.What, t.Nodes, int(10*t.Fraction))
	}
	return changing().ReplaceAllString(e.Reason, "…")
}
