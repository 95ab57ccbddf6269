package trainings

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/fsm"
)

// This file splits an output whose epochs never advance at the headings of its folds or seeds.

// foldLine matches the number of a fold or seed. Less certain words for one must begin the line.
var foldLine = pattern(`(?:^\W*(run|repeat|split|trial)|\b(fold|seed))[ :=#\[]{0,3}(\d{1,6}(?:\.\d+)?)\b`)

// foldPieces returns a piece for each number of the word that has the most.
func (r *Reader) foldPieces(ctx context.Context, x *execution) []piece {
	if !x.evaluates || x.state == fsm.TrainingRunning {
		return nil
	}
	s := x.selection.Output
	_, s.To = r.tail(ctx, s, 0)
	h := r.headings[x.key]
	if h == nil || h.whole != s {
		h = &headings{whole: s, byWord: map[string][]piece{}, seen: map[string]bool{}}
		for at := s.From; at < min(s.To, s.From+maxSearched); {
			text := r.text(ctx, s.File, at, min(s.To, at+searchStep))
			if len(text) == 0 || ctx.Err() != nil {
				return nil
			}
			if end := bytes.LastIndexByte(text, '\n'); end >= 0 {
				text = text[:end+1]
			}
			for line := range bytes.Lines(text) {
				h.add(line, at)
				at += int64(len(line))
			}
		}
		r.headings[x.key] = h
	}
	return slices.Clone(h.longest)
}

// headings holds the pieces of an output.
type headings struct {
	whole   metrics.Section
	byWord  map[string][]piece
	longest []piece
	seen    map[string]bool // words with their numbers
}

// add takes the next line, which begins at offset.
func (h *headings) add(line []byte, offset int64) {
	text := string(bytes.ToLower(line[:min(len(line), 2*firstLine)]))
	hasWord := func(word string) bool { return strings.Contains(text, word) } // much faster than the pattern
	if !slices.ContainsFunc([]string{"run", "repeat", "split", "trial", "fold", "seed"}, hasWord) {
		return
	}
	for _, m := range foldLine().FindAllStringSubmatch(text, -1) {
		word := m[1] + m[2]
		number := m[3]
		p := piece{section: h.whole, heading: text}
		pieces := h.byWord[word]
		if isScore := strings.Contains(number, "."); isScore || h.seen[word+number] || len(pieces) > fsm.MaxTrainings {
			continue
		}
		if n := len(pieces); n > 0 {
			p.section.From, pieces[n-1].section.To = offset, offset
		}
		h.seen[word+number] = true
		h.byWord[word] = append(pieces, p)
		if len(h.byWord[word]) > len(h.longest) {
			h.longest = h.byWord[word]
		}
	}
}
