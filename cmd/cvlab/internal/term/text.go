package term

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/jedib0t/go-pretty/v6/text"
)

// ignoreLocale makes characters of ambiguous width, such as … and ±, one column wide. The library
// counts two in a Korean locale, but terminals use one by default in every locale.
var ignoreLocale = sync.OnceFunc(func() { text.OverrideRuneWidthEastAsianWidth(false) })

// Columns returns the display width of s: two for each Hangul syllable, none for accents and
// styles.
func Columns(s string) int {
	ignoreLocale()
	return text.StringWidthWithoutEscSequences(s)
}

// Truncate cuts a line to at most width columns. It keeps the line's styles.
func Truncate(line string, width int) string {
	ignoreLocale()
	return text.Trim(line, width)
}

// Ellipsize shortens unstyled text to at most width columns and marks the cut with an ellipsis. It
// does not cut inside a number, because the remainder would read as another number.
func Ellipsize(s string, width int) string {
	if Columns(s) <= width {
		return s
	}
	if width < 1 {
		return ""
	}
	return strings.TrimRight(cutOutsideNumber(s, width-1), " ,;:") + "…"
}

var numberPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\d+([.:]\d+)*(e[-+]?\d+)?( ([KMGTP]i)?B\b|%)?`)
})

// cutOutsideNumber returns a prefix of s that is at most width columns wide. The prefix ends inside
// a number only if it would otherwise be empty.
func cutOutsideNumber(s string, width int) string {
	head := Truncate(s, width)
	const longestNumber = 32 // bounds the search in a long line
	for _, span := range numberPattern().FindAllStringIndex(s[:min(len(s), len(head)+longestNumber)], -1) {
		if span[0] > 0 && span[0] < len(head) && len(head) < span[1] {
			return s[:span[0]]
		}
	}
	return head
}

// Fold breaks text at spaces into lines of at most width columns. A longer word stays whole, and a
// size stays on one line with its unit.
func Fold(text string, width int) []string { return join(words(text), width) }

// join fills lines of at most width columns with words.
func join(words []string, width int) []string {
	lines := []string{""}
	for _, word := range words {
		last := &lines[len(lines)-1]
		switch {
		case *last == "":
			*last = word
		case Columns(*last)+1+Columns(word) > width:
			lines = append(lines, word)
		default:
			*last += " " + word
		}
	}
	return lines
}

// words splits text at spaces, except for those between a size and its unit.
func words(text string) (list []string) {
	for word := range strings.SplitSeq(text, " ") {
		if len(list) > 0 && slices.Contains(sizeUnits, strings.TrimRight(word, ",;:.)")) {
			list[len(list)-1] += " " + word
			continue
		}
		list = append(list, word)
	}
	return list
}

// WrapAdvice is like Wrap for a text that may end with a command. If the text does not fit in one
// line, the command gets its own and is not folded, so that it can be copied. A width of 0 means no
// limit.
func WrapAdvice(text string, width int) []string {
	if width == 0 || Columns(text) <= width {
		return []string{text}
	}
	at := strings.LastIndex(text, ": cvlab ")
	if at < 0 {
		return Wrap(text, width)
	}
	return append(Wrap(text[:at+1], width), " "+text[at+1:])
}

// Wrap is like Fold, but also breaks the words that are wider than a line. The text must be
// unstyled.
func Wrap(text string, width int) []string {
	if Columns(text) <= width {
		return []string{text}
	}
	var pieces []string
	for _, word := range words(text) {
		for Columns(word) > width {
			head := cutOutsideNumber(word, width)
			if head == "" { // a wide character in a single column
				break
			}
			pieces = append(pieces, head)
			word = word[len(head):]
		}
		pieces = append(pieces, word)
	}
	return join(pieces, width)
}

// PrintText prints prefix and a line of text, in which control characters are replaced. On a
// terminal the text is folded at spaces and continues below its own start. The prefix may be
// styled.
func PrintText(w io.Writer, prefix, text string) {
	text = Plain(text)
	indent := Columns(prefix)
	if room := Width(w) - indent; room >= minWidth && Columns(text) > room {
		text = strings.Join(Fold(text, room), "\n"+strings.Repeat(" ", indent))
	}
	_, _ = fmt.Fprintln(w, prefix+text) // like other text output, which has nowhere to report errors
}
