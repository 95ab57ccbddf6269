package fsm

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/strictjson"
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
	Key     string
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
	// Experiment came with VersionOfJobs.
	Experiment uint64 `json:"experiment,omitempty"`
	// Assistant came with VersionOfAssistants.
	Assistant string `json:"assistant,omitempty"`
	// Snappy is the body of a compressed Group. It came with VersionOfCompression.
	Snappy []byte          `json:"snappy,omitempty"`
	Body   json.RawMessage `json:"body"`
}

// commands is the one place that gives kinds their meaning.
func newCommand(kind string) Command {
	switch kind {
	case "found":
		return new(Found)
	case "submit":
		return new(Submit)
	case "group":
		return new(Group)
	case "assign":
		return new(Assign)
	case "withdraw":
		return new(Withdraw)
	case "start":
		return new(Start)
	case "publish":
		return new(Publish)
	case "finish":
		return new(Finish)
	case "cancel":
		return new(Cancel)
	case "hold":
		return new(Hold)
	case "release":
		return new(Release)
	case "retry":
		return new(Retry)
	case "annotate":
		return new(Annotate)
	case "admit":
		return new(Admit)
	case "update":
		return new(Update)
	case "drain":
		return new(Drain)
	case "remove":
		return new(Remove)
	case "excuse":
		return new(Excuse)
	case "give-up":
		return new(GiveUp)
	case "grant":
		return new(Grant)
	case "revoke":
		return new(Revoke)
	case "reign":
		return new(LeaderEpoch)
	case "expire":
		return new(Expire)
	case "epoch":
		return new(NewRecoveryEpoch)
	case "adopt":
		return new(Adopt)
	case "import":
		return new(Import)
	case "measure":
		return new(Measure)
	case "score-trial":
		return new(ScoreTrial)
	case "extend-search":
		return new(ExtendSearch)
	case "move":
		return new(Move)
	case "project":
		return new(SetProject)
	case "readers":
		return new(SetReaders)
	case "role":
		return new(SetRole)
	case "secret":
		return new(SetSecret)
	case "share-secret":
		return new(ShareSecret)
	case "remove-secret":
		return new(RemoveSecret)
	case "raise":
		return new(Raise)
	case "mark":
		return new(Mark)
	case "upgrade":
		return new(Upgrade)
	case "scheduling":
		return new(SetScheduling)
	case "promise":
		return new(Promise)
	case "preempt":
		return new(Preempt)
	case "request-pause":
		return new(RequestPause)
	case "withdraw-pause":
		return new(WithdrawPause)
	case "confirm-pause":
		return new(ConfirmPause)
	case "report-resume":
		return new(ReportResume)
	case "observe":
		return new(Observe)
	case "copy-kit":
		return new(CopyKit)
	case "forget-resume":
		return new(ForgetResume)
	case "reserve":
		return new(Reserve)
	case "unreserve":
		return new(Unreserve)
	case "clock":
		return new(SetClock)
	case "accounts":
		return new(SetAccounts)
	case "identity-provider":
		return new(SetIdentityProvider)
	case "sign-in":
		return new(SignIn)
	case "person":
		return new(SetPerson)
	case "limit":
		return new(SetLimit)
	case "subscribe":
		return new(Subscribe)
	case "unsubscribe":
		return new(Unsubscribe)
	case "delivery":
		return new(SetDelivery)
	case "seal-mail-password":
		return new(SealMailPassword)
	case "delete-files":
		return new(DeleteFiles)
	case "stage":
		return new(Stage)
	case "sizes":
		return new(ReportSizes)
	case "keep":
		return new(SetKeep)
	case "notify":
		return new(BeginNotification)
	case "notified":
		return new(EndNotification)
	case "lost":
		return new(ReportLost)
	case "storage":
		return new(ReportStorage)
	case "transfer":
		return new(Transfer)
	case "idle":
		return new(ReportIdle)
	case "stall":
		return new(ReportStall)
	case "access":
		return new(RecordAccess)
	case "load":
		return new(ReportLoad)
	case "outside":
		return new(ReportOutside)
	case "save-report":
		return new(SaveReport)
	case "delete-report":
		return new(DeleteReport)
	case "save-view":
		return new(SaveView)
	case "delete-view":
		return new(DeleteView)
	case "register-tree":
		return new(RegisterTree)
	case "want-tree":
		return new(WantTree)
	case "complete-tree":
		return new(CompleteTree)
	case "fail-tree":
		return new(FailTree)
	case "drop-tree":
		return new(DropTree)
	case "collect-trees":
		return new(CollectTrees)
	case "add-dataset":
		return new(AddDataset)
	case "update-dataset":
		return new(UpdateDataset)
	case "share-dataset":
		return new(ShareDataset)
	case "pin-dataset":
		return new(PinDataset)
	case "remove-dataset":
		return new(RemoveDataset)
	}
	return nil
}

// Encode writes an entry for the log: one JSON object, readable as it stands unless it is a compressed Group.
func Encode(e Entry) ([]byte, error) {
	head, err := json.Marshal(envelope{Kind: e.Command.Kind(), By: e.By, At: e.At.UTC(), Key: e.Key, Experiment: e.Experiment, Assistant: e.Assistant})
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
	return Entry{By: env.By, At: env.At, Key: env.Key, Experiment: env.Experiment, Assistant: env.Assistant, Command: c}, nil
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
