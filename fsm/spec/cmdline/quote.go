package cmdline

import (
	"slices"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

// QuoteWords joins words, quoted as a shell needs them.
func QuoteWords(words []string) string {
	out := make([]string, len(words))
	for i, w := range words {
		if out[i] = w; !Harmless().MatchString(w) {
			out[i] = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
	}
	return strings.Join(out, " ")
}

// Harmless matches texts that mean themselves in every corner of a shell script.
var Harmless = lazyregexp.New(`^[A-Za-z0-9_./:@%+,-]+$`)

var needsNoQuotes = lazyregexp.New(`^(?:[\pL\pN_./:@%+,=-]|\{[\w.-]+\})+$`)

// TypedWords is like QuoteWords, but leaves --lr=0.1 and placeholders unquoted, as people do.
func TypedWords(words []string) string {
	out := slices.Clone(words)
	for i, w := range words {
		if !needsNoQuotes().MatchString(w) {
			out[i] = QuoteWords([]string{w})
		}
	}
	return strings.Join(out, " ")
}

// ShellWord returns text as one word of a shell command, quoted only if necessary.
func ShellWord(text string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/._-+=:@,", r)
	}
	if text != "" && !strings.ContainsFunc(text, special) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
