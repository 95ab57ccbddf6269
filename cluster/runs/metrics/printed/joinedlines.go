package printed

import (
	"bytes"
	"regexp"
	"sync"
	"unicode"
	"unicode/utf8"
)

// This file separates lines that have run together. Unbuffered Python writes a line's text and its
// newline separately, so the output of another stream or process can come between them.

// messageStart matches the beginning of what programs usually write to stderr: a traceback, a
// warning with its source line, or a log record with a level or a time.
var messageStart = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:Traceback \(|/[^\s:]+\.py:\d+: \w*Warning|(?:DEBUG|INFO|WARNING|ERROR|CRITICAL|Warning)\b|` +
		`[IWEF]\d{4} \d\d:\d\d:|20\d\d-\d\d-\d\d[ T]\d\d:)`)
})

// maxMessageStart bounds the search for a path, so that a line of fractions takes linear time.
const maxMessageStart = 256

// cutMessage cuts a line before a message that directly follows a number, as in
// "acc=0.9Traceback (most recent call last):". The number would otherwise be skipped or misread.
func cutMessage(line []byte) (before, message []byte, found bool) {
	for i := 1; i < len(line); i++ {
		if line[i-1] < '0' || line[i-1] > '9' {
			continue
		}
		rest := line[i:min(len(line), i+maxMessageStart)]
		mayBeWord := 'A' <= rest[0] && rest[0] <= 'Z'
		mayBeDate := len(rest) > 4 && rest[4] == '-'
		mayBeMessage := mayBeWord || mayBeDate || rest[0] == '/'
		if mayBeMessage && messageStart().Match(rest) && !endsInName(line[:i]) {
			return line[:i], line[i:], true
		}
	}
	return line, nil, false
}

// endsInName reports whether the digits at the end of a text belong to a name, such as python3.11.
func endsInName(text []byte) bool {
	last, _ := utf8.DecodeLastRune(bytes.TrimRight(text, "0123456789."))
	return unicode.IsLetter(last) || last == '_'
}

// newBar matches the end of a tqdm bar that has not advanced yet: [00:00<?, ?it/s].
var newBar = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\[00:00(?:<\?)?, \?[^\]]*\]`) })

// afterNewBar returns what follows such a bar in a line, and reports whether the line has one.
func afterNewBar(line []byte) (rest []byte, found bool) {
	if !bytes.Contains(line, []byte(", ?")) { // much faster than the pattern
		return line, false
	}
	at := newBar().FindIndex(line)
	if at == nil {
		return line, false
	}
	return line[at[1]:], true
}

// withoutNextBar removes a new bar before the validation results of an epoch. It belongs to the
// next epoch, and would move them to the beginning of theirs.
func withoutNextBar(line []byte, words lexicon) []byte {
	rest, found := afterNewBar(line)
	if !found || !epochHeading().Match(rest) {
		return line
	}
	l := scanLine(rest, words)
	if !l.has(func(v printedValue) bool { return v.result && l.isHeldOut(v) }) {
		return line
	}
	return rest
}

// overwritesLine reports whether a version of a line is a new bar that has come between the
// previous version and its newline. A bar that replaces another is merely redrawn.
func overwritesLine(version, previous []byte) bool {
	if _, isNewBar := afterNewBar(version); !isNewBar || len(previous) == 0 {
		return false
	}
	hasRate := bytes.Contains(previous, []byte("it/s")) || bytes.Contains(previous, []byte("s/it"))
	return !hasRate && !bar().Match(previous)
}

// minHead is the length of the shortest beginning of a line with a position, such as "step".
const minHead = 4

// splitJoined separates the lines of ranks that have printed the same report at once. It returns
// nil for any other line.
func splitJoined(line []byte) (parts [][]byte) {
	head := line[:max(0, bytes.IndexAny(line, "0123456789"))]
	if len(head) < minHead || !bytes.Contains(line[len(head):], head) {
		return nil
	}
	for rest := line; len(rest) > 0; {
		end := len(rest)
		if i := bytes.Index(rest[len(head):], head); i >= 0 {
			end = len(head) + i
		}
		parts = append(parts, rest[:end])
		rest = rest[end:]
	}
	_, hasEpoch := readSign(parts[0])
	hasPosition := hasEpoch || stepped().Match(parts[0]) || batchCount().Match(parts[0])
	// One line may also list similar results, but hardly several equal ones.
	isRepeated := bytes.Equal(parts[0], parts[1]) && bytes.Count(parts[0], []byte(".")) > 1
	if !hasPosition && !isRepeated {
		return nil
	}
	first := withoutNumbers(parts[0])
	for _, part := range parts[1:] {
		if !bytes.Equal(withoutNumbers(part), first) {
			return nil
		}
	}
	return parts
}

// withoutNumbers also removes the signs and the padding of the numbers.
func withoutNumbers(text []byte) []byte {
	return bytes.Map(func(c rune) rune {
		if unicode.IsDigit(c) || c == ' ' || c == '+' || c == '-' {
			return -1
		}
		return c
	}, text)
}
