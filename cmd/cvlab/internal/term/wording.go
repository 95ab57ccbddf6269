package term

import "github.com/deveronica/cvlab/fsm/message"

// Wording returns the English to print: the catalog's on a terminal, and the released one in piped
// output and JSON.
func (ios *IO) Wording() message.Language {
	if ios.JSON || !IsTerminal(ios.Stdout) {
		return message.Stable
	}
	return message.English
}

// Text renders a message of the catalog for standard output, in the Wording. args holds alternating
// names and values, as for message.New. Text does not sanitize them, except that it replaces
// invalid UTF-8.
func (ios *IO) Text(code string, args ...any) string {
	return message.New(code, args...).In(ios.Wording())
}
