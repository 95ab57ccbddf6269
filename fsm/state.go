package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// State is one replica of what all machines agree on. Apply and Restore are called by one caller at a time, in log order; View and
// Changed by anybody at any time.
type State struct {
	now   atomic.Pointer[View]
	texts texts // only Apply and Restore look at it

	mu                      sync.Mutex
	changed, membersChanged chan struct{}
}

// New gives the empty state that every log starts from.
func New() *State {
	s := &State{changed: make(chan struct{}), membersChanged: make(chan struct{}), texts: texts{}}
	s.now.Store(&View{tables: newTables(), positions: new(positions)})
	return s
}

// must stops on what only a record of a wrong type can cause: a log that cannot be applied.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("fsm: %v", err))
	}
}

// Apply changes the state by one committed entry and answers. The error is not nil only when the entry is not
// understood; the caller must then stop applying for good.
func (s *State) Apply(index uint64, data []byte) (Result, error) {
	e, err := Decode(data)
	if err != nil {
		return Result{}, fmt.Errorf("apply entry %d: %w", index, err)
	}
	if err := checkVersion(e.Command, s.View().Version()); err != nil {
		return Result{}, fmt.Errorf("apply entry %d: %w", index, err)
	}
	t := s.begin(index, e)
	r := t.run(e)
	switch {
	case t.repeat:
		t = s.begin(index, e)
	case r.Refused():
		t = s.begin(index, e)
		t.noteRefusal(e, r)
	default:
		t.meta.Time = toNano(t.now)
		t.noteChanges()
		t.noteEvents(s.View())
		t.audit(e, r, 0)
	}
	s.show(index, t.tables)
	return r, nil
}

// begin starts the change of the state by one entry; if it is dropped, nothing has changed.
func (s *State) begin(index uint64, e Entry) *tx {
	t := &tx{tables: *s.now.Load().tables, edit: new(edit), index: index, by: e.By, at: e.At.UTC(), texts: s.texts}
	t.now = max(t.meta.Time, toNano(e.At)).Time()
	return t
}

// show lets everybody see the state as it is after so much of the log.
func (s *State) show(index uint64, f tables) {
	old := s.now.Swap(&View{tables: &f, index: index, positions: new(positions)})
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.changed = make(chan struct{})
	if old.nodes != f.nodes || old.meta.Version != f.meta.Version {
		close(s.membersChanged)
		s.membersChanged = make(chan struct{})
	}
}

// Replace makes the contents of other the state of s in one step, as Restore does with a snapshot.
// The caller must not apply entries to other afterwards.
func (s *State) Replace(other *State) {
	v := other.View()
	s.texts = other.texts
	s.show(v.index, *v.tables)
}

// MembersChanged is Changed for those who only look at the nodes and the state version, and need not wake up for each experiment.
func (s *State) MembersChanged() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.membersChanged
}

// Changed gives a channel that is closed at the next Apply or Restore. Take it before the View it belongs to.
func (s *State) Changed() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// Index is the log index of the newest applied entry.
func (s *State) Index() uint64 { return s.now.Load().index }

// View gives the state as it is now; it never changes afterwards.
func (s *State) View() View { return *s.now.Load() }

// tx is one entry being applied.
type tx struct {
	tables
	edit   *edit
	index  uint64
	by     string
	at     time.Time // of the entry
	now    time.Time // the same, but never before that of an earlier entry, unless SetClock says so
	was    time.Time // what the state's time was before SetClock
	repeat bool
	texts  texts
	// changed are the experiments that were written, in this order, some twice.
	changed []uint64
}

func (t *tx) run(e Entry) Result { return t.runWith(e, nil) }

// runWith is run for a command whose digest may be known.
func (t *tx) runWith(e Entry, digest []byte) Result {
	if t.meta.Cluster == "" && e.Command.Kind() != "found" {
		return t.stamp(refuse(Conflict, message.New("state.cluster_not_founded")))
	}
	version := t.meta.version()
	if c, founds := e.Command.(*Found); founds {
		version = max(Oldest, c.Version) // that of the cluster which begins with it
	}
	if version < Newest && requiredVersion(e.Command) > version {
		return t.stamp(refuse(Conflict, message.New("state.version_too_low", "needed", requiredVersion(e.Command), "now", t.meta.version())))
	}
	if _, grouped := e.Command.(*Group); grouped || e.Key == "" { // in a group, each submission has its own key
		return t.stamp(e.Command.apply(t))
	}
	id := keyID(e.By, e.Key)
	if len(digest) != digestSize {
		digest = commandDigest(e.Command)
	}
	if version < Version19 {
		e.Request = nil // older replicas do not see it
	}
	if old := t.keys.get(id); old != nil {
		t.repeat = true
		// Equal commands suffice, because clients may spell one request in several ways.
		if !old.answers(e.Request) && !bytes.Equal(old.Digest, digest) {
			return t.stamp(refuse(Conflict, message.New("state.key_used")))
		}
		return old.Result
	}
	r := t.stamp(e.Command.apply(t))
	if !r.Refused() {
		kept := r
		kept.Message = t.stored(r.Message)
		t.remember(&key{ID: id, Digest: digest, Request: e.Request, At: toNano(t.now), Result: kept})
	}
	return r
}

// key records the result of an entry that carried an idempotency key.
type key struct {
	ID     string   `json:"id"` // user and key
	Seq    uint64   `json:"seq"`
	Digest []byte   `json:"digest"` // of kind and body: the same key for another request is refused
	At     nanotime `json:"at"`
	Result Result   `json:"result"`
	// Request is as in Entry.
	Request []byte `json:"request,omitempty"`
}

// answers reports whether the key was recorded for the request with this digest.
func (k *key) answers(request []byte) bool {
	return len(request) > 0 && bytes.Equal(k.Request, request)
}

// keyID makes keys of different users different.
func keyID(user, idempotency string) string { return user + "\x00" + idempotency }

func (t *tx) stamp(r Result) Result {
	r.Index = t.index
	return r
}

func (t *tx) put(record any) { t.tables.put(t.edit, record) }

func (t *tx) drop(record any) { t.tables.drop(t.edit, record) }

func commandDigest(c Command) []byte {
	if s, is := c.(*Submit); is {
		asked := *s
		if s.Spec.CodeBytes > 0 {
			asked.Spec.CodeBytes, asked.Spec.CodeShared = 0, 0 // a repeat is measured against the first
		}
		if s.Spec.Terminal != nil {
			asked.Spec.Exported = s.Spec.Variables() // a repeat may come from another login
		}
		c = &asked
	}
	if m, is := c.(*Move); is {
		asked := *m
		asked.Apart, asked.Queue = nil, nil // others may wait when the request is repeated
		c = &asked
	}
	if d, is := c.(*SetDelivery); is {
		asked := *d
		asked.MailPassword = nil // a repeat is sealed anew, to another ciphertext
		c = &asked
	}
	body, err := json.Marshal(c)
	must(err)
	return digestOf(c.Kind(), body)
}

const digestSize = 16

func digestOf(kind string, body []byte) []byte {
	hash := sha256.New()
	hash.Write([]byte(kind + "\x00"))
	hash.Write(body)
	return hash.Sum(nil)[:digestSize]
}

// How long an idempotency key is remembered: long enough for a script that was suspended over a holiday, and few enough
// that the table stays a small part of a snapshot.
const (
	keyLife  = 7 * 24 * time.Hour
	keyCount = 200_000
)

// remember stores a key and forgets the oldest ones past their life, a few at a time so that no entry is slow.
func (t *tx) remember(k *key) {
	t.meta.KeySeq++
	k.Seq = t.meta.KeySeq
	t.put(k)
	t.meta.Keys++
	for range 4 {
		oldest := t.keysBySeq.first()
		if oldest == nil || t.meta.Keys <= keyCount && toNano(t.now)-oldest.At < nanotime(keyLife) {
			return
		}
		t.drop(oldest)
		t.meta.Keys--
	}
}

// nanotime is a time in nanoseconds since 1970 UTC: comparable, and exact in JSON.
type nanotime int64

func toNano(t time.Time) nanotime {
	if t.IsZero() {
		return 0
	}
	return nanotime(t.UnixNano())
}

// Time gives the time in UTC.
func (n nanotime) Time() time.Time { return time.Unix(0, int64(n)).UTC() }
