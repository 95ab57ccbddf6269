package sched

import (
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// maxNamed is how many things of a kind one message names.
const maxNamed = 3

// few is a list as an argument: all of a short one, else the first of it and how many more there are.
func few[T any](items []T) any {
	if len(items) <= maxNamed {
		return items
	}
	return message.New("plan.and_more", "items", items[:maxNamed], "more", len(items)-maxNamed)
}

// numbered is few of experiments, each once and in order.
func numbered(ids []uint64) any { return few(distinct(ids)) }

func distinct(ids []uint64) []uint64 { return slices.Compact(slices.Sorted(slices.Values(ids))) }

// coarse rounds a duration for a message: to minutes, or below a minute to at least one second.
func coarse(d time.Duration) time.Duration {
	if d >= time.Minute {
		return d.Round(time.Minute)
	}
	return max(time.Second, d.Round(time.Second))
}

// rounded writes a duration as people say it, rounded down: 45s, 12m, 3h20m.
func rounded(d time.Duration) string {
	if d >= time.Minute {
		d = d.Truncate(time.Minute)
	}
	text := max(time.Second, d.Truncate(time.Second)).String()
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(text)
}
