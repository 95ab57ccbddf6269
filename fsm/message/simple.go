package message

import "strings"

// readSimple reads a message exactly as AppendJSON writes it, if its arguments are plain text and whole numbers. Nearly all are, and a snapshot
// has one for each experiment: the general way took half of the start of a node.
func readSimple(text string) (Message, bool) {
	rest, begins := strings.CutPrefix(text, `{"code":`)
	code, rest, named := cutText(rest)
	if !begins || !named || code == "" {
		return Message{}, false
	}
	if rest == "}" {
		return Message{code: code, rest: "{}"}, true
	}
	args, begins := strings.CutPrefix(rest, `,"args":`)
	args, ends := strings.CutSuffix(args, "}")
	return Message{code: code, rest: args}, begins && ends && simpleArguments(args)
}

// simpleArguments says whether an object has sorted names, simple values and no space.
func simpleArguments(object string) bool {
	rest, more := strings.CutPrefix(object, "{")
	for last := ""; more; rest, more = strings.CutPrefix(rest, ",") {
		name, value, named := cutText(rest)
		value, colon := strings.CutPrefix(value, ":")
		if !named || !colon || name <= last {
			return false
		}
		var isText bool
		if _, rest, isText = cutText(value); !isText {
			rest = strings.TrimLeft(value, "0123456789")
			if digits := len(value) - len(rest); digits == 0 || digits > 1 && value[0] == '0' {
				return false
			}
		}
		if last = name; rest == "}" {
			return true
		}
	}
	return false
}

// cutText cuts a JSON string without escapes off the start.
func cutText(s string) (text, rest string, is bool) {
	s, begins := strings.CutPrefix(s, `"`)
	text, rest, ends := strings.Cut(s, `"`)
	return text, rest, begins && ends && plain(text)
}
