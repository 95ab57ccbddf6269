package cmdline

import (
	"errors"
	"strings"
)

// Word is an argument of a command. For a shell script, From and To locate it in the text.
type Word struct {
	Text     string
	From, To int
	// Dynamic is set if the shell computes the word, and Operator for separators such as &&.
	Dynamic, Operator bool
}

// Scan splits a script into words without their quotes, and operators.
func Scan(script string) []Word {
	var words []Word
	for i := 0; i < len(script); {
		switch c := script[i]; {
		case c == ' ' || c == '\t' || c == '\r':
			i++
		case strings.HasPrefix(script[i:], "\\\n"):
			i += 2
		case c == '#':
			for i < len(script) && script[i] != '\n' {
				i++
			}
		case strings.IndexByte(shellOperators, c) >= 0:
			words = append(words, Word{Operator: true})
			i++
		default:
			word := shellWord(script, i)
			words = append(words, word)
			i = word.To
		}
	}
	return words
}

const shellOperators = ";&|\n"

// shellWord reads the word that starts at offset from.
func shellWord(script string, from int) Word {
	word := Word{From: from}
	var text strings.Builder
	var open byte
	i := from
	for ; i < len(script); i++ {
		c := script[i]
		if open == 0 && strings.IndexByte(" \t\r"+shellOperators, c) >= 0 {
			break
		}
		isEscape := c == '\\' && i+1 < len(script)
		switch {
		case isEscape && (open == 0 || (open == '"' && strings.IndexByte("$`\"\\\n", script[i+1]) >= 0)):
			i++
			if script[i] != '\n' {
				text.WriteByte(script[i])
			}
		case c == open:
			open = 0
		case open == 0 && (c == '\'' || c == '"'):
			open = c
		default:
			word.Dynamic = word.Dynamic || (open != '\'' && (c == '$' || c == '`'))
			text.WriteByte(c)
		}
	}
	word.Text = text.String()
	word.To = i
	return word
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
