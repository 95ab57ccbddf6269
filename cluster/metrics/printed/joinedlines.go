package printed

import (
	"bytes"
	"unicode"
)

// minHead is the length of the shortest beginning of a line with a position, such as "step".
const minHead = 4

// splitJoined separates the lines of ranks that have printed the same report at once. Unbuffered
// Python, which torchrun starts, writes a line's text and its newline separately. It returns nil for
// any other line.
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
