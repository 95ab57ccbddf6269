package printed

import (
	"bytes"
	"maps"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// RuleMatch is a place in the output that a rule matches.
type RuleMatch struct {
	Rule int // its index
	// Line is the number of the last line of the match, counted from 1, and Text is that line.
	Line   int
	Text   []byte
	Values map[string]float64 // by placeholder
}

// RuleScanner finds the matches of rules in output that is written to it.
type RuleScanner struct {
	lineBuffer
	// onLine receives the final version of each line and the matches that end in it.
	onLine  func(text []byte, matches []RuleMatch)
	cursors []ruleCursor
	drawn   []byte // latest complete version that is not blank
	lines   int
	words   lexicon
}

// ruleCursor is the progress of one rule.
type ruleCursor struct {
	*Rule
	next    int                // index of the line pattern that it waits for
	earlier map[string]float64 // values from the lines before
	// found is the latest match of that pattern in the current line, which a progress bar may
	// redraw.
	found *RuleMatch
	// restart holds the values of the first pattern, if it matches the current line instead.
	restart map[string]float64
}

// NewRuleScanner returns a scanner that calls onLine for each line, with the matches that end in
// it.
func NewRuleScanner(rules []*Rule, onLine func(text []byte, matches []RuleMatch)) *RuleScanner {
	s := &RuleScanner{onLine: onLine, words: lexicon{}}
	for _, r := range rules {
		s.cursors = append(s.cursors, ruleCursor{Rule: r})
	}
	return s
}

// Scan consumes the next bytes of the output.
func (s *RuleScanner) Scan(data []byte) {
	s.split(data, formats.MaxLine, s.endVersion, s.EndLine)
}

// endVersion matches one version of a line. Only the last match counts, because a bar's earlier
// values are averages of a few batches, unless the bar has moved on to another epoch or step.
func (s *RuleScanner) endVersion() {
	text := s.rest
	s.rest = s.rest[:0]
	s.skips = false
	text = unstyled(text)
	if len(bytes.TrimSpace(text)) == 0 {
		return
	}
	if overwritesLine(text, s.drawn) {
		s.report()
	}
	text = withoutNextBar(text, s.words)
	if before, message, found := cutMessage(text); found {
		text = slices.Concat(before, []byte(" "), message)
	}
	s.drawn = append(s.drawn[:0], text...)
	for i := range s.cursors {
		c := &s.cursors[i]
		values, ok := c.lines[c.next].match(text)
		if !ok {
			if c.next > 0 && c.restart == nil {
				c.restart, _ = c.lines[0].match(text)
			}
			continue
		}
		maps.Copy(values, c.earlier)
		if old := c.found; old != nil && c.last() && (old.Values[epochName] != values[epochName] || old.Values[stepName] != values[stepName]) {
			s.onLine(old.Text, []RuleMatch{*old})
		}
		c.found = &RuleMatch{Rule: i, Line: s.lines + 1, Text: bytes.Clone(text), Values: values}
	}
}

func (c *ruleCursor) last() bool { return c.next == len(c.lines)-1 }

// EndLine ends the current line. Call it at the end of a complete output, which may lack a newline.
func (s *RuleScanner) EndLine() {
	s.endVersion()
	s.report()
	s.lines++
}

// report passes the latest version of the line and its matches to onLine.
func (s *RuleScanner) report() {
	var matches []RuleMatch
	for i := range s.cursors {
		c := &s.cursors[i]
		switch {
		case c.found != nil && c.last():
			matches = append(matches, *c.found)
			c.next = 0
			c.earlier = nil
		case c.found != nil:
			c.next++
			c.earlier = c.found.Values
		case c.restart != nil:
			c.next = 1
			c.earlier = c.restart
		}
		c.found, c.restart = nil, nil
	}
	s.onLine(s.drawn, matches)
	s.drawn = s.drawn[:0]
}
