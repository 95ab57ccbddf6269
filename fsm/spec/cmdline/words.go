package cmdline

import (
	"errors"
	"strings"
)

// Word is an argument of a command. For a shell script, From and To locate it in the text.
type Word struct {
	Text     string
	From, To int
	Dynamic  bool // the shell computes the word
}

// SplitWords splits a command line into words, with the quotes and backslashes of a shell.
func SplitWords(command string) ([]string, error) {
	var list []string
	var w strings.Builder
	inWord := false
	quote := rune(0)
	escaped := false
	for _, r := range command {
		switch {
		case escaped:
			w.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'':
			inWord, escaped = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			w.WriteRune(r)
		case r == '\'' || r == '"':
			inWord = true
			quote = r
		case r == ' ' || r == '\t' || r == '\n':
			if inWord {
				list = append(list, w.String())
			}
			w.Reset()
			inWord = false
		default:
			w.WriteRune(r)
			inWord = true
		}
	}
	if quote != 0 || escaped {
		return nil, errors.New("unterminated quote or trailing \\")
	}
	if inWord {
		list = append(list, w.String())
	}
	return list, nil
}

// Texts returns the text of each word.
func Texts(words []Word) []string {
	texts := make([]string, len(words))
	for i, w := range words {
		texts[i] = w.Text
	}
	return texts
}
