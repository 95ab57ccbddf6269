package fsm

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/lib/strictjson"
)

// Command is one change of the state. Its Kind is its name in the log and never changes once released.
type Command interface {
	Kind() string
	// apply changes the transaction and answers. It writes nothing when it refuses.
	apply(t *tx) Result
}

// Entry is a command with what its proposer adds: who asked, when, and under which key.
type Entry struct {
	// By is the user or node that asked.
	By string
	// Experiment is the one whose program asked, in the name of its person; 0 for people and nodes themselves.
	Experiment uint64
	// Assistant is the coding assistant through which By asked, "" for none.
	Assistant string
	// At is when the leader put it into the log, in UTC (see Stamp). The state machine's own time never runs backwards but by a
	// SetClock: an older At counts as the newest one seen.
	At time.Time
	// Key makes a repeat harmless: a second entry of the same user with the same key changes nothing and answers what
	// the first one answered. Empty means no such promise.
	Key string
	// Request is a digest of the client's request, if Command was derived from one. It identifies a
	// repeat for which a node has derived another command. It needs Version19.
	Request []byte
	Command Command
}

// Limits of one entry.
const (
	// MaxEntry is the size of an encoded entry in bytes. A config may have 1 MiB; the rest is room for its axes and JSON.
	// Raft sends an entry in one frame, so a larger one would hold up heartbeats behind it.
	MaxEntry = 4 << 20
	// MaxKey is the length of an idempotency key in bytes.
	MaxKey = 256
)

// ErrUnknownCommand marks an entry this program does not understand. A node that meets it must stop: to skip it would
// make its state differ from everybody else's.
var ErrUnknownCommand = errors.New("entry is not understood by this version of cvlab; upgrade it and start it again")

type envelope struct {
	Kind string    `json:"kind"`
	By   string    `json:"by,omitempty"`
	At   time.Time `json:"at"`
	Key  string    `json:"key,omitempty"`
	// Experiment came with Version5.
	Experiment uint64 `json:"experiment,omitempty"`
	// Assistant came with Version6.
	Assistant string `json:"assistant,omitempty"`
	// Request came with Version19.
	Request []byte `json:"request,omitempty"`
	// Snappy is the body of a compressed Group. It came with Version10.
	Snappy []byte          `json:"snappy,omitempty"`
	Body   json.RawMessage `json:"body"`
}

// Encode writes an entry for the log: one JSON object, readable as it stands unless it is a compressed Group.
func Encode(e Entry) ([]byte, error) {
	head, err := json.Marshal(envelope{Kind: e.Command.Kind(), By: e.By, At: e.At.UTC(), Key: e.Key, Experiment: e.Experiment, Assistant: e.Assistant, Request: e.Request})
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", e.Command.Kind(), err)
	}
	if len(e.Key) > MaxKey {
		return nil, fmt.Errorf("encode %s: key has %d bytes, the limit is %d", e.Command.Kind(), len(e.Key), MaxKey)
	}
	body, err := json.Marshal(e.Command)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", e.Command.Kind(), err)
	}
	// As a field of the envelope, the body would be checked byte by byte once more.
	head = bytes.TrimSuffix(head, []byte(`"body":null}`))
	data := slices.Concat(head, []byte(`"body":`), body, []byte("}"))
	size := len(data)
	if g, is := e.Command.(*Group); is && g.Compress {
		if text := compressed(body); text != nil {
			data = slices.Concat(head, []byte(`"snappy":"`), text, []byte(`"}`))
		}
	}
	if size > MaxEntry {
		return nil, fmt.Errorf("encode %s: %d bytes, the limit is %d", e.Command.Kind(), size, MaxEntry)
	}
	return data, nil
}

// Stamp gives an encoded entry another time. The rest of it may be large, and is not read.
func Stamp(data []byte, at time.Time) ([]byte, error) {
	before, rest, found := bytes.Cut(data, []byte(stampField)) // no text has it: its quotes are escaped there
	_, after, ends := bytes.Cut(rest, []byte{'"'})
	if !found || !ends {
		return nil, fmt.Errorf("%w (it has no time)", ErrUnknownCommand)
	}
	return slices.Concat(before, []byte(stampField), at.UTC().AppendFormat(nil, time.RFC3339Nano), []byte{'"'}, after), nil
}

// stampField begins the time in an envelope. The names of bodies come later.
const stampField = `"at":"`

// Decode reads an entry strictly. Every failure wraps ErrUnknownCommand.
func Decode(data []byte) (Entry, error) {
	var env envelope
	if err := strictjson.Unmarshal(data, &env); err != nil {
		return Entry{}, fmt.Errorf("%w (envelope: %w)", ErrUnknownCommand, err)
	}
	c := newCommand(env.Kind)
	if c == nil {
		return Entry{}, fmt.Errorf("%w (kind %q)", ErrUnknownCommand, env.Kind)
	}
	if err := env.readBody(c); err != nil {
		return Entry{}, fmt.Errorf("%w (body of %q: %w)", ErrUnknownCommand, env.Kind, err)
	}
	return Entry{By: env.By, At: env.At, Key: env.Key, Experiment: env.Experiment, Assistant: env.Assistant, Request: env.Request, Command: c}, nil
}

func (env *envelope) readBody(c Command) error {
	if env.Snappy == nil {
		return strictjson.Unmarshal(env.Body, c)
	}
	g, is := c.(*Group)
	if !is || env.Body != nil {
		return errors.New("only a group may be compressed, and it must not have another body")
	}
	return g.decompress(env.Snappy)
}
