package message

import "unicode/utf8"

// Clip truncates untrusted text before it is shown or logged. It never splits a character.
func Clip(s string, most int) string {
	if len(s) <= most {
		return s
	}
	for most > 0 && !utf8.RuneStart(s[most]) {
		most--
	}
	return s[:most] + "..."
}
