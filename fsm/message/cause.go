package message

// Causes decodes a message into a value on which a program may decide, by its exact code. It is for
// messages that were stored or sent without such a value; within a process, return the value with
// the message instead.
type Causes[T any] map[string]T

// Of returns the cause of m, or the zero value if m is plain or its code is not listed. A newer
// node may send any code, so the zero value must lead to the safe decision.
func (c Causes[T]) Of(m Message) T { return c[m.code] }

// IsPlain reports whether m has no code, like the zero message and those that Plain returns.
func (m Message) IsPlain() bool { return m.code == "" }

// SameKind reports whether two messages differ at most in their arguments. All plain messages are
// of one kind.
func (m Message) SameKind(o Message) bool { return m.code == o.code }

// Only returns m with only the named arguments.
func (m Message) Only(names ...string) Message { return m.Recode(m.code, names...) }
