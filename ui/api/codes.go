package api

import (
	"strconv"

	"github.com/deveronica/cvlab/fsm/message"
)

// Codes maps the field names of a response to the code and arguments of their English texts, so
// that programs need not parse messages and the web UI can translate them. A list element is named
// like "problems.0". Texts without a code, such as user input, are omitted.
type Codes map[string]message.Message

// Say records the message of a field and returns its English text.
func (c *Codes) Say(field string, m message.Message) string {
	c.Set(field, m)
	return m.String()
}

// Set records the message of a field.
func (c *Codes) Set(field string, m message.Message) {
	if m.IsPlain() {
		return
	}
	if *c == nil {
		*c = Codes{}
	}
	(*c)[field] = m
}

// SayAll is like Say, for a field that is a list.
func (c *Codes) SayAll(field string, list []message.Message) []string {
	texts := make([]string, len(list))
	for i, m := range list {
		texts[i] = c.Say(field+"."+strconv.Itoa(i), m)
	}
	return texts
}

// Of returns the message of a field. text is the field's value in the response.
func (c Codes) Of(field, text string) message.Message {
	if m, coded := c[field]; coded {
		return m
	}
	return message.Plain(text)
}

// In returns the text of a field in the given language. text is the field's value in the response.
func (c Codes) In(l message.Language, field, text string) string {
	if m, coded := c[field]; coded && l != message.English {
		return m.In(l)
	}
	return text
}
