// Package message represents user-facing messages as a code with arguments, which a catalog renders
// in the reader's language on demand. The replicated state, the log and the API therefore contain
// no prose, and rewording a message changes only what is displayed.
//
//	m := message.New("state.held_by", "user", "ana")
//	m.String()                // Held by ana
//	m.In(message.Korean)      // 보류한 사람: ana
package message

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Message is a user-facing message. The zero value is empty. Messages with the same content compare
// equal.
type Message struct {
	code string
	// rest is the canonical JSON object of the arguments, or plain text if there is no code.
	rest string
}

// Word is an argument that is itself translated if the catalog has an entry for it, such as the
// status "completed".
type Word string

// Time is an argument that each reader formats in their own time zone; see Language.WithClock.
type Time time.Time

// New returns a message from the catalog. args holds alternating names and values. Values may be
// strings, numbers, time.Duration, Word, Message, and lists of these, or a Time.
func New(code string, args ...any) Message {
	return Message{code: code, rest: encodeArguments(args)}
}

// argument converts a value to its JSON representation.
func argument(v any) any {
	switch v := v.(type) {
	case time.Duration:
		return v.String()
	case Word:
		return map[string]string{"word": string(v)}
	case Time:
		return map[string]string{"time": time.Time(v).UTC().Format(time.RFC3339)}
	case []Word:
		words := make([]any, len(v))
		for i, w := range v {
			words[i] = argument(w)
		}
		return words
	case Message, []Message, json.RawMessage:
		return v
	case error:
		return Of(v)
	case encoding.TextMarshaler:
		if text, err := v.MarshalText(); err == nil {
			return string(text)
		}
	case fmt.Stringer:
		return v.String()
	}
	return v
}

// Plain returns a message without a code, for text from a user or another program, or text that an
// old version stored.
func Plain(text string) Message { return Message{rest: text} }

// All combines several messages into one.
func All(messages []Message) Message {
	switch len(messages) {
	case 0:
		return Message{}
	case 1:
		return messages[0]
	}
	return New("words.all", "messages", messages)
}

// Intern lets share replace the message's strings with equal ones, so that identical messages share
// memory.
func (m *Message) Intern(share func(*string)) {
	share(&m.code)
	share(&m.rest)
}

// Equal reports whether two messages have the same content.
func (m Message) Equal(o Message) bool { return m == o }

// IsZero reports whether m is empty.
func (m Message) IsZero() bool { return m == Message{} }

// Code returns the message's code, or "" for plain text.
func (m Message) Code() string { return m.code }

// String returns the English text.
func (m Message) String() string { return m.In(English) }

// coded is the JSON form of a message with a code.
type coded struct {
	Code string          `json:"code"`
	Args json.RawMessage `json:"args,omitempty"`
}

// MarshalJSON writes plain text as a string, and a message with a code as {"code": …, "args": {…}}.
func (m Message) MarshalJSON() ([]byte, error) { return m.AppendJSON(nil), nil }

// AppendJSON appends the output of MarshalJSON to b, for encoding long lists.
func (m Message) AppendJSON(b []byte) []byte {
	if m.code == "" {
		return appendText(b, m.rest)
	}
	b = appendText(append(b, `{"code":`...), m.code)
	if m.rest != "{}" {
		b = append(append(b, `,"args":`...), m.rest...)
	}
	return append(b, '}')
}

func appendText(b []byte, s string) []byte {
	if plain(s) {
		return append(append(append(b, '"'), s...), '"')
	}
	text, err := json.Marshal(s)
	if err != nil {
		return append(b, `""`...) // marshaling a string cannot fail
	}
	return append(b, text...)
}

// UnmarshalJSON accepts only the format that MarshalJSON writes.
func (m *Message) UnmarshalJSON(data []byte) error {
	if len(data) == 0 || data[0] != '{' {
		var text string
		if err := json.Unmarshal(data, &text); err != nil {
			return fmt.Errorf("read message: %w", err)
		}
		*m = Plain(text)
		return nil
	}
	var c coded
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&c); err != nil {
		return fmt.Errorf("read message: %w", err)
	}
	if c.Code == "" {
		return errors.New("read message: it has no code")
	}
	args := map[string]json.RawMessage{}
	if len(c.Args) > 0 {
		if err := json.Unmarshal(c.Args, &args); err != nil {
			return fmt.Errorf("read message %s: %w", c.Code, err)
		}
	}
	rest, err := json.Marshal(args) // sorted and without whitespace
	if err != nil {
		return fmt.Errorf("read message %s: %w", c.Code, err)
	}
	*m = Message{code: c.Code, rest: string(rest)}
	return nil
}

// Encode returns a message as a string, for places that can store only strings. Decode reverses it.
func (m Message) Encode() string {
	if m.code == "" {
		return m.rest
	}
	data, err := json.Marshal(m)
	if err != nil {
		return m.String()
	}
	return string(data)
}

// Decode parses the output of Encode, and treats any other string as plain text.
func Decode(text string) Message {
	var m Message
	if len(text) > 0 && text[0] == '{' && m.UnmarshalJSON([]byte(text)) == nil {
		return m
	}
	return Plain(text)
}
