package fsm

import (
	"encoding/binary"
	"strings"
)

// A delta describes a text by the lines that it shares with a base. It is a list of steps, each an uvarint with a length and a kind in its two
// lowest bits. It exists only in memory, so its form may change at any time.
const (
	deltaEnd    = iota
	deltaCopy   // so many bytes of the base
	deltaSkip   // so many bytes of the base are left out
	deltaInsert // so many bytes that follow the step
	deltaKinds
)

// deltaReach is how many lines of the base are searched for a line. It keeps the time linear in the length of the text.
const deltaReach = 16

// appendDelta appends the delta from base to text.
func appendDelta(delta []byte, base, text string) []byte {
	step := func(kind, length int) {
		if length > 0 {
			delta = binary.AppendUvarint(delta, uint64(length*deltaKinds+kind))
		}
	}
	for text != "" {
		inserted, skipped := nextSharedLine(base, text)
		step(deltaInsert, inserted)
		delta, text = append(delta, text[:inserted]...), text[inserted:]
		step(deltaSkip, skipped)
		base = base[skipped:]
		shared := sharedLines(base, text)
		step(deltaCopy, shared)
		base, text = base[shared:], text[shared:]
	}
	return append(delta, deltaEnd)
}

// nextSharedLine finds the first line of text that is among the next lines of base, and gives where it begins in both.
func nextSharedLine(base, text string) (inText, inBase int) {
	near := make([]string, 0, deltaReach)
	for line := range strings.Lines(base) {
		if near = append(near, line); len(near) == deltaReach {
			break
		}
	}
	for line := range strings.Lines(text) {
		inBase = 0
		for _, other := range near {
			if other == line {
				return inText, inBase
			}
			inBase += len(other)
		}
		inText += len(line)
	}
	return inText, 0
}

// sharedLines gives the length of the whole lines with which both texts begin.
func sharedLines(base, text string) (length int) {
	if base == text {
		return len(text)
	}
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(base[length:], line) {
			break
		}
		length += len(line)
	}
	return length
}

// applyDelta gives the text of the first delta, and the deltas that follow it. A text of one piece takes no new memory.
func applyDelta(base, delta string) (text, rest string) {
	pieces := make([]string, 0, 16)
	for {
		step, size := binary.Uvarint([]byte(delta[:min(len(delta), binary.MaxVarintLen64)]))
		length := int(step / deltaKinds)
		switch delta = delta[size:]; step % deltaKinds {
		case deltaEnd:
			return strings.Join(pieces, ""), delta
		case deltaCopy:
			pieces, base = append(pieces, base[:length]), base[length:]
		case deltaSkip:
			base = base[length:]
		case deltaInsert:
			pieces, delta = append(pieces, delta[:length]), delta[length:]
		}
	}
}
