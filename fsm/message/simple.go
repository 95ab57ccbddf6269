package message

import "strings"

// readSimple reads a message exactly as AppendJSON writes it, if its arguments are made of plain text and whole numbers. Nearly all are, and a snapshot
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
		var simple bool
		if rest, simple = skipValue(value, maxNesting); !simple {
			return false
		}
		if last = name; rest == "}" {
			return true
		}
	}
	return false
}

// maxNesting is how deep the lists and objects of a simple message are.
const maxNesting = 32

// skipValue cuts a plain text, a whole number, or a list or an object of such values off the start.
func skipValue(s string, depth int) (rest string, simple bool) {
	if s == "" || depth == 0 {
		return "", false
	}
	var end string
	switch s[0] {
	case '"':
		_, rest, simple = cutText(s)
		return rest, simple
	case '[':
		end = "]"
	case '{':
		end = "}"
	default:
		digits := 0
		for digits < len(s) && s[digits] >= '0' && s[digits] <= '9' {
			digits++
		}
		return s[digits:], digits == 1 || digits > 1 && s[0] != '0'
	}
	rest = s[1:]
	for more := true; more; rest, more = strings.CutPrefix(rest, ",") {
		if end == "}" {
			_, value, named := cutText(rest)
			if rest, simple = strings.CutPrefix(value, ":"); !named || !simple {
				return "", false
			}
		}
		if rest, simple = skipValue(rest, depth-1); !simple {
			return "", false
		}
	}
	return strings.CutPrefix(rest, end)
}

// cutText cuts a JSON string without escapes off the start.
func cutText(s string) (text, rest string, is bool) {
	s, begins := strings.CutPrefix(s, `"`)
	text, rest, ends := strings.Cut(s, `"`)
	return text, rest, begins && ends && plain(text)
}
