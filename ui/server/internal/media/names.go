package media

import (
	"path"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/api"
)

// name is a file path, split at its numbers.
type name struct {
	file    runs.File
	stem    string // the path without extension and hash
	numbers []span
}

// span is a byte range in a stem.
type span struct{ from, to int }

func (n *name) text(slot int) string { return n.stem[n.numbers[slot].from:n.numbers[slot].to] }

// value parses a number such as 012, 1.5 or 20k.
func (n *name) value(slot int) float64 {
	text, thousands := strings.CutSuffix(n.text(slot), "k")
	v, _ := strconv.ParseFloat(text, 64) // validated by parseName
	if thousands {
		return v * 1000
	}
	return v
}

// maxDigits ensures that steps are exact as float64. A longer number is treated as an ID.
const maxDigits = 15

// parseName finds the numbers of a path. Files that differ only in their numbers get the same
// shape.
func parseName(f runs.File) (n name, shape string) {
	s := withoutHash(strings.TrimSuffix(f.Path, path.Ext(f.Path)))
	n = name{file: f, stem: s}
	digits := func(i int) int {
		for i < len(s) && isDigit(s[i]) {
			i++
		}
		return i
	}
	var b strings.Builder
	for i := 0; i < len(s); {
		if (i == 0 || s[i-1] == '/') && startsWithID(s[i:]) {
			b.WriteString(s[i : i+idLength])
			i += idLength
		}
		end := digits(i)
		if end == i {
			b.WriteByte(s[i])
			i++
			continue
		}
		if end+1 < len(s) && s[end] == '.' && isDigit(s[end+1]) {
			end = digits(end + 1)
		}
		if rest, found := strings.CutPrefix(s[end:], "k"); found && leadingWord(rest) == "" {
			end++
		}
		if end-i > maxDigits {
			b.WriteString(s[i:end])
		} else {
			n.numbers = append(n.numbers, span{i, end})
			b.WriteByte(0)
		}
		i = end
	}
	return n, b.String() + path.Ext(f.Path)
}

// idLength is the length of a UUID in hexadecimal, such as the ID of an MLflow run.
const idLength = 32

// startsWithID reports whether a path starts with a directory named by a UUID, whose digits must
// not be mistaken for an epoch, as in e12f….
func startsWithID(s string) bool {
	return len(s) > idLength && s[idLength] == '/' && strings.Trim(s[:idLength], "0123456789abcdef") == ""
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// withoutHash removes the checksum that W&B appends after the step:
// examples_12_3fa9c0d1e2f3a4b5c6d7.
func withoutHash(stem string) string {
	i := strings.LastIndexByte(stem, '_')
	if hash := stem[i+1:]; i > 0 && isDigit(stem[i-1]) && len(hash) >= 16 && strings.Trim(hash, "0123456789abcdef") == "" && strings.ContainsAny(hash, "abcdef") {
		return stem[:i]
	}
	return stem
}

// joiners are the characters that separate the words of a name.
const joiners = "_-=. "

func leadingWord(s string) string {
	return s[:len(s)-len(strings.TrimLeftFunc(s, unicode.IsLetter))]
}

// trailingWord returns the last word of s, such as "Epoch" in "valEpoch".
func trailingWord(s string) string {
	word := s[len(strings.TrimRightFunc(s, unicode.IsLetter)):]
	if i := strings.LastIndexFunc(word, unicode.IsUpper); i > 0 {
		if before, _ := utf8.DecodeLastRuneInString(word[:i]); unicode.IsLower(before) {
			return word[i:]
		}
	}
	return word
}

// label is the meaning of a number in a name, inferred from the adjacent word.
type label struct {
	axis   string // epoch, step, or "" for neither
	sample bool   // numbers images, batches or seeds
	plural bool   // "epochs100" is usually a setting, not a step
	// before and after are the label's lengths in bytes on either side of the number.
	before, after int
}

func labelOf(n *name, slot int) label {
	head, tail := n.stem[:n.numbers[slot].from], n.stem[n.numbers[slot].to:]
	front := strings.TrimRight(head, joiners+"/")
	word := trailingWord(front)
	front = front[:len(front)-len(word)]
	l := meaning(word)
	// Lr1e-3.
	if exponent := strings.EqualFold(word, "e") && front != "" && isDigit(front[len(front)-1]); exponent {
		return label{sample: true}
	}
	if l.axis != "" {
		for _, global := range []string{"global_", "global-", "global"} {
			front = strings.TrimSuffix(front, global)
		}
		l.before = len(head) - len(front)
		return l
	}
	// The word may follow the number, as in 12ep or 1000_steps, unless it has its own number.
	back := strings.TrimLeft(tail, joiners)
	word = leadingWord(back)
	back = back[len(word):]
	rest := strings.TrimLeft(back, joiners)
	after := meaning(word)
	labelsNext := rest != "" && isDigit(rest[0]) && leadingWord(tail) == ""
	if after.axis != "" && len(word) > 1 && !labelsNext {
		after.after = len(tail) - len(back)
		return after
	}
	return l
}

func meaning(word string) label {
	word = strings.ToLower(word)
	switch word {
	case "epoch", "epochs", "ep", "e", "round", "에폭", "에포크":
		return label{axis: api.AxisEpoch, plural: word == "epochs"}
	case "step", "steps", "globalstep", "gs", "iter", "iters", "iteration", "iterations", "itr", "it", "ckpt", "checkpoint", "kimg", "스텝":
		return label{axis: api.AxisStep, plural: word == "steps" || word == "iters" || word == "iterations"}
	case "img", "image", "batch", "seed", "idx", "index", "id", "class", "cls", "frame", "rank", "fold", "case", "slice", "layer", "head", "version":
		return label{sample: true}
	}
	return label{}
}
