package message

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Messages are encoded by hand, with the same output as encoding/json, because the reasons of
// thousands of pending experiments are built in one pass. A test compares the two.

// encodeArguments returns the canonical JSON object for a list of alternating names and values.
func encodeArguments(args []any) string {
	if !sorted(args) {
		args = sortArguments(args)
	}
	var space [512]byte
	b := space[:0]
	for i := 0; i+1 < len(args); i += 2 {
		b = append(b, ',')
		b = appendText(b, nameOf(args[i]))
		b = append(b, ':')
		b = appendArgument(b, args[i+1])
	}
	if len(b) == 0 {
		return "{}"
	}
	b[0] = '{'
	return string(append(b, '}'))
}

func nameOf(arg any) string {
	if name, is := arg.(string); is {
		return name
	}
	return fmt.Sprint(arg)
}

func sorted(args []any) bool {
	for i := 2; i+1 < len(args); i += 2 {
		if nameOf(args[i-2]) >= nameOf(args[i]) {
			return false
		}
	}
	return true
}

func sortArguments(args []any) []any {
	type pair struct {
		name  string
		value any
	}
	pairs := make([]pair, 0, len(args)/2)
	for i := 0; i+1 < len(args); i += 2 {
		pairs = append(pairs, pair{nameOf(args[i]), args[i+1]})
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return strings.Compare(a.name, b.name) })
	out := make([]any, 0, len(args))
	for _, p := range pairs {
		out = append(out, p.name, p.value)
	}
	return out
}

func appendArgument(b []byte, v any) []byte {
	switch v := v.(type) {
	case string:
		return appendText(b, v)
	case int:
		return strconv.AppendInt(b, int64(v), 10)
	case uint64:
		return strconv.AppendUint(b, v, 10)
	case Message:
		return v.AppendJSON(b)
	case Word:
		return append(appendText(append(b, `{"word":`...), string(v)), '}')
	case time.Duration:
		return appendText(b, v.String())
	case []string:
		return appendList(b, v, appendText)
	case []uint64:
		return appendList(b, v, func(b []byte, n uint64) []byte { return strconv.AppendUint(b, n, 10) })
	case []Message:
		return appendList(b, v, func(b []byte, m Message) []byte { return m.AppendJSON(b) })
	}
	data, err := json.Marshal(argument(v))
	if err != nil {
		return append(b, "null"...) // JSON cannot represent the number; it renders as missing
	}
	return append(b, data...)
}

func appendList[T any](b []byte, list []T, each func([]byte, T) []byte) []byte {
	if list == nil {
		return append(b, "null"...)
	}
	b = append(b, '[')
	for i, v := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = each(b, v)
	}
	return append(b, ']')
}

// plain reports whether s needs no escaping in JSON.
func plain(s string) bool {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			return false
		}
	}
	return true
}
