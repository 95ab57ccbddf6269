package message

import (
	"encoding/json"
	"strings"
	"time"
)

// Arguments are also decoded by hand, because a list shows the reasons of thousands of pending
// experiments. This package produced their JSON, so it is valid and has no whitespace between
// values.

// arguments returns the decoded arguments: strings, json.Number, Word, Time, Message, and lists of
// these.
func (m Message) arguments() map[string]any {
	args := map[string]any{}
	members(m.rest, func(name, value string) { args[name] = decodeValue(value) })
	return args
}

func decodeValue(value string) any {
	switch value[0] {
	case '"':
		return decodeText(value)
	case '[':
		items := []any{}
		for rest := value[1:]; rest[0] != ']'; rest = strings.TrimPrefix(rest, ",") {
			end := endOfValue(rest)
			items = append(items, decodeValue(rest[:end]))
			rest = rest[end:]
		}
		return items
	case '{':
		return decodeObject(value)
	case 'n':
		return nil
	}
	return json.Number(value)
}

// decodeObject returns the Word, Time or Message that a JSON object represents.
func decodeObject(object string) any {
	var word, at, code string
	args := "{}"
	members(object, func(name, value string) {
		switch {
		case name == "word" && value[0] == '"':
			word = decodeText(value)
		case name == "time" && value[0] == '"':
			at = decodeText(value)
		case name == "code" && value[0] == '"':
			code = decodeText(value)
		case name == "args" && value[0] == '{':
			args = value
		}
	})
	switch {
	case word != "":
		return Word(word)
	case code != "":
		return Message{code: code, rest: args}
	}
	if t, err := time.Parse(time.RFC3339, at); err == nil {
		return Time(t)
	}
	return object
}

func decodeText(value string) string {
	if strings.IndexByte(value, '\\') < 0 {
		return value[1 : len(value)-1]
	}
	var text string
	if err := json.Unmarshal([]byte(value), &text); err != nil {
		return value
	}
	return text
}

// members calls each with the name and value of every member of a JSON object.
func members(object string, each func(name, value string)) {
	for rest := object[1:]; rest[0] != '}'; rest = strings.TrimPrefix(rest, ",") {
		colon := endOfValue(rest)
		name := decodeText(rest[:colon])
		rest = rest[colon+1:]
		end := endOfValue(rest)
		each(name, rest[:end])
		rest = rest[end:]
	}
}

// endOfValue returns the length of the JSON value at the start of text.
func endOfValue(text string) int {
	depth := 0
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
			if !quoted && depth == 0 {
				return i + 1
			}
		case quoted:
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			if depth == 0 {
				return i
			}
			depth--
			if depth == 0 {
				return i + 1
			}
		case c == ',' && depth == 0:
			return i
		}
	}
	return len(text)
}
