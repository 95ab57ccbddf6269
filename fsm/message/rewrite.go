package message

import (
	"encoding/json"
	"slices"
	"strings"
)

// Text returns the named string argument, or "" if there is none.
func (m Message) Text(name string) string {
	if m.code == "" {
		return ""
	}
	text, _ := m.arguments()[name].(string)
	return text
}

// Recode returns a message with a different code and only the named arguments of m.
func (m Message) Recode(code string, names ...string) Message {
	var args []any
	members(m.rest, func(name, value string) {
		if slices.Contains(names, name) {
			args = append(args, name, json.RawMessage(value))
		}
	})
	return New(code, args...)
}

// Rewrite applies f to the nested messages at any depth, and then to m itself, and returns the
// result.
func (m Message) Rewrite(f func(Message) Message) Message {
	if m.code == "" {
		return m
	}
	var visit func(value string)
	visit = func(value string) {
		switch value[0] {
		case '[':
			for rest := value[1:]; rest[0] != ']'; rest = strings.TrimPrefix(rest, ",") {
				end := endOfValue(rest)
				visit(rest[:end])
				rest = rest[end:]
			}
		case '{':
			if inner, is := decodeObject(value).(Message); is {
				// No string can match, since its quotes are escaped.
				if now := inner.Rewrite(f); now != inner {
					m.rest = strings.Replace(m.rest, value, string(now.AppendJSON(nil)), 1)
				}
			}
		}
	}
	members(m.rest, func(_, value string) { visit(value) })
	return f(m)
}
