// Package message has what cvlab says to people: a code with arguments, of which a catalogue makes text in the reader's language
// when somebody reads it. So the replicated state, the log and the API hold no sentences, and mending a sentence changes nothing
// but what is read.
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

// Message is one thing said. The zero value says nothing. Two messages are equal when they say the same.
type Message struct {
	code string
	// rest is the canonical JSON object of the arguments, or, without a code, plain text.
	rest string
}

// Word is an argument that has a translation of its own where the catalogue has one, such as the status "completed".
type Word string

// New gives a message of the catalogue. Names and values of its arguments alternate: texts, numbers, times.Duration, words, messages,
// and lists of them.
func New(code string, args ...any) Message {
	return Message{code: code, rest: encodeArguments(args)}
}

// argument puts a value into the form that it has in JSON.
func argument(v any) any {
	switch v := v.(type) {
	case time.Duration:
		return v.String()
	case Word:
		return map[string]string{"word": string(v)}
	case []Word:
		words := make([]any, len(v))
		for i, w := range v {
			words[i] = argument(w)
		}
		return words
	case Message, []Message:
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

// Plain gives words that have no code: a person's own, those of another program, or a sentence that an old version stored.
func Plain(text string) Message { return Message{rest: text} }

// All says several things one after the other.
func All(messages []Message) Message {
	switch len(messages) {
	case 0:
		return Message{}
	case 1:
		return messages[0]
	}
	return New("words.all", "messages", messages)
}

// Intern lets share replace the message's strings by equal ones, so that many messages take the memory of one.
func (m *Message) Intern(share func(*string)) {
	share(&m.code)
	share(&m.rest)
}

// Equal says whether two messages say the same.
func (m Message) Equal(o Message) bool { return m == o }

// IsZero says whether nothing is said.
func (m Message) IsZero() bool { return m == Message{} }

// Code is the message's code, "" for plain text.
func (m Message) Code() string { return m.code }

// String gives the English text.
func (m Message) String() string { return m.In(English) }

// coded is how a message with a code stands in JSON.
type coded struct {
	Code string          `json:"code"`
	Args json.RawMessage `json:"args,omitempty"`
}

// MarshalJSON writes plain text as a string, and a message with a code as {"code": …, "args": {…}}.
func (m Message) MarshalJSON() ([]byte, error) { return m.AppendJSON(nil), nil }

// AppendJSON appends what MarshalJSON gives, for long lists.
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
		return append(b, `""`...) // no text fails
	}
	return append(b, text...)
}

// UnmarshalJSON reads what MarshalJSON writes, and nothing else.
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
	rest, err := json.Marshal(args) // sorted, and without space
	if err != nil {
		return fmt.Errorf("read message %s: %w", c.Code, err)
	}
	*m = Message{code: c.Code, rest: string(rest)}
	return nil
}

// Encode gives a message as one text, for where only a text can be kept; Decode gives it back.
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

// Decode reads what Encode wrote, and takes any other text as it is.
func Decode(text string) Message {
	var m Message
	if len(text) > 0 && text[0] == '{' && m.UnmarshalJSON([]byte(text)) == nil {
		return m
	}
	return Plain(text)
}
