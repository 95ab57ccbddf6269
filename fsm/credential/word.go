package credential

import (
	"bytes"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// LeastWord is the length of the shortest value that is masked as a whole word.
const LeastWord = 4

var logWords = strings.Fields("batch cuda data debug epoch error eval image info loss model offline online step test time train valid")

// CanMask reports whether a mask hides a value. One that is shorter than LeastMasked must not be a
// number or a word that programs print anyway: asterisks would spoil the output, and their places
// would reveal the value.
func CanMask(value string) bool {
	value = strings.TrimSpace(value)
	if len(value) >= LeastMasked {
		return true
	}
	isUsual := number().MatchString(value) || ordinary().MatchString(value) || slices.Contains(logWords, strings.ToLower(value))
	return len(value) >= LeastWord && !isUsual
}

// shortWords returns the values that are masked only as whole words, and their escaped forms.
func shortWords(values []string) (all []string) {
	for _, v := range values {
		if v = strings.TrimSpace(v); len(v) < LeastMasked && CanMask(v) {
			quoted := strconv.Quote(v)
			all = append(all, v, quoted[1:len(quoted)-1], url.QueryEscape(v))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// appendWord appends the places where text has a word, or ends in its beginning while it grows.
func appendWord(all []Found, text, word []byte, growing bool) []Found {
	for at := 0; ; at++ {
		n := bytes.Index(text[at:], word[:min(len(word), leastCut)])
		if n < 0 {
			return all
		}
		at += n
		end := min(len(text), at+len(word))
		matches := bytes.HasPrefix(word, text[at:end]) && (growing || end-at == len(word))
		starts := !wordBytes[word[0]] || startsWord(text, at)
		ends := end == len(text) || !wordBytes[text[end-1]] || !wordBytes[text[end]]
		if matches && starts && ends {
			all = append(all, Found{From: at, To: end})
		}
	}
}
