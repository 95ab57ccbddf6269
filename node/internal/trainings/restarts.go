package trainings

import (
	"bytes"
	"context"
	"strconv"
	"unicode"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
)

// This file is a quick test for passes. Parsing a long output takes seconds, which would delay the
// end of every run that has metrics files.

// Limits of a search through an output, in bytes.
const (
	searchStep  = 1 << 20
	maxSearched = 128 << 20
)

// mayHavePasses reports whether the output of a process that has ended is worth parsing.
func (r *Reader) mayHavePasses(ctx context.Context, s metrics.Section) bool {
	const short = 64 << 10 // bytes
	if may, known := r.restarts[s]; known {
		return may
	}
	_, end := r.tail(ctx, s, 0)
	if end-s.From <= short {
		return true
	}
	may := foldName().Match(r.text(ctx, s.File, s.From, s.From+headingSize))
	counters := epochCounters{}
	for at := s.From; at < min(end, s.From+maxSearched) && !may && ctx.Err() == nil; at += searchStep {
		may = counters.startAgain(r.text(ctx, s.File, at, min(end, at+searchStep)))
	}
	if ctx.Err() == nil {
		r.restarts[s] = may
	}
	return may
}

// epochCounters holds the first and the last epoch of a text. The key is the word before "epoch",
// because a "best epoch" counts differently.
type epochCounters map[string]struct{ first, last int }

// startAgain reads more of the text, and reports whether a counter returns to its first value.
func (c epochCounters) startAgain(text []byte) bool {
	const maxCounters = 100
	for text = bytes.ToLower(text); len(text) > 0; {
		before, after, _ := bytes.Cut(text, []byte("epoch"))
		after = bytes.TrimLeft(after, ` :=#[('"`)
		text = bytes.TrimLeftFunc(after, unicode.IsDigit)
		n, err := strconv.Atoi(string(after[:len(after)-len(text)]))
		if mayBeCut := len(text) == 0; err != nil || mayBeCut {
			continue
		}
		before = bytes.TrimRight(before, " _")
		word := string(before[len(bytes.TrimRightFunc(before, unicode.IsLetter)):])
		counter, known := c[word]
		if !known {
			counter.first = n
		}
		if n <= max(1, counter.first) && n < counter.last {
			return true
		}
		if counter.last = n; known || len(c) < maxCounters {
			c[word] = counter
		}
	}
	return false
}
