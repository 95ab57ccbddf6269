package membership

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Kinds of message that gossip carries for this package.
const (
	KindReport = 'b' // one node to the leader, every second: how it feels
	KindState  = 's' // one node to all, when something changed
	kindBatch  = 'm' // all a node knows, in a push/pull
)

const (
	// packetPayload is the largest payload that surely fits a packet beside memberlist's own overhead; see SendHealth.
	packetPayload = 1100
	// BroadcastPayload is less, since a broadcast that does not fit beside others is never sent, silently.
	BroadcastPayload = 900
	// MaxPayload bounds what a node may say of itself.
	MaxPayload = 64 << 10
	// maxBatch bounds the user state of a push/pull; the nodes heard last come first.
	maxBatch = 256 << 10
)

// Health is the last thing a node said about itself, as far as this node heard.
type Health struct {
	Node string
	// Payload is what that node gave to SendHealth or PublishHealth. Do not change it.
	Payload []byte
	// Heard is how long ago that node was heard last, on this machine's monotonic clock.
	Heard time.Duration
	// Direct says that the payload came straight from the node and not through others.
	Direct bool
}

// Report is one message about one node. Reports of a node are ordered by (start, seq).
type Report struct {
	Kind    byte
	Start   uint64 // when the sender was started, in nanoseconds since 1970: a later life beats an earlier one
	Seq     uint64
	Applied uint64 // log index its replica has
	Node    string
	Payload []byte
}

const reportHeader = 1 + 8 + 8 + 8 + 1

var errShortReport = errors.New("report is truncated")

func (r Report) Encode() []byte {
	b := make([]byte, 0, reportHeader+len(r.Node)+len(r.Payload))
	b = append(b, r.Kind)
	b = binary.BigEndian.AppendUint64(b, r.Start)
	b = binary.BigEndian.AppendUint64(b, r.Seq)
	b = binary.BigEndian.AppendUint64(b, r.Applied)
	b = append(b, byte(len(r.Node)))
	b = append(b, r.Node...)
	return append(b, r.Payload...)
}

func decodeReport(b []byte) (Report, error) {
	if len(b) < reportHeader {
		return Report{}, errShortReport
	}
	r := Report{
		Kind: b[0], Start: binary.BigEndian.Uint64(b[1:]), Seq: binary.BigEndian.Uint64(b[9:]), Applied: binary.BigEndian.Uint64(b[17:]),
	}
	n := int(b[25])
	if len(b) < reportHeader+n {
		return Report{}, errShortReport
	}
	r.Node = string(b[reportHeader : reportHeader+n])
	r.Payload = slices.Clone(b[reportHeader+n:])
	switch {
	case r.Kind != KindReport && r.Kind != KindState:
		return Report{}, fmt.Errorf("unknown report kind %q", r.Kind)
	case r.Node == "":
		return Report{}, errors.New("report has no node ID")
	case len(r.Payload) > MaxPayload:
		return Report{}, fmt.Errorf("report has %d bytes, the limit is %d", len(r.Payload), MaxPayload)
	}
	return r, nil
}

// Heard is a report with when it was heard.
type Heard struct {
	Report
	At time.Time // with monotonic clock
}

func encodeBatch(all []Heard, now time.Time) []byte {
	b := []byte{kindBatch}
	for _, h := range all {
		body := h.Encode()
		if len(b)+8+len(body) > maxBatch {
			break
		}
		age := min(max(now.Sub(h.At).Milliseconds(), 0), 1<<31)
		b = binary.BigEndian.AppendUint32(b, uint32(age))
		b = binary.BigEndian.AppendUint32(b, uint32(len(body)))
		b = append(b, body...)
	}
	return b
}

func decodeBatch(b []byte, now time.Time) ([]Heard, error) {
	if len(b) == 0 || b[0] != kindBatch {
		return nil, errors.New("not a batch of reports")
	}
	var all []Heard
	for b = b[1:]; len(b) > 0; {
		if len(b) < 8 {
			return nil, errShortReport
		}
		age, size := binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
		if uint64(len(b)-8) < uint64(size) {
			return nil, errShortReport
		}
		r, err := decodeReport(b[8 : 8+size])
		if err != nil {
			return nil, err
		}
		all = append(all, Heard{r, now.Add(-time.Duration(age) * time.Millisecond)})
		b = b[8+size:]
	}
	return all, nil
}

// HealthTable is the newest report of every node. Safe for concurrent use.
type HealthTable struct {
	mu      sync.Mutex
	nodes   map[string]*healthEntry
	changed chan struct{}
}

type healthEntry struct {
	last    Heard     // newest report with a payload
	at      time.Time // when the node was heard last, with or without one
	gone    time.Time // when its process was proven to be gone; what was heard before says nothing any more
	applied uint64
	// lives has the newest direct report of each of the node's last starts.
	lives []reportNumber
}

type reportNumber struct{ start, seq uint64 }

// keptLives bounds how many starts of one node are remembered.
const keptLives = 32

// advance notes a direct report, and says whether it is the newest of its life. Anybody on the network can replay a packet without the
// key, and that must not make a dead machine seem alive.
func (e *healthEntry) advance(r Report) bool {
	i := slices.IndexFunc(e.lives, func(n reportNumber) bool { return n.start == r.Start })
	if i < 0 {
		e.lives = append(e.lives[max(0, len(e.lives)+1-keptLives):], reportNumber{r.Start, r.Seq})
		return true
	}
	if r.Seq <= e.lives[i].seq {
		return false
	}
	e.lives[i].seq = r.Seq
	return true
}

func (e *healthEntry) touch(at time.Time) {
	if at.After(e.at) && at.After(e.gone) {
		e.at = at
	}
}

// goneSilence is how long a node whose process is proven gone counts as silent from that moment on: more than the three
// seconds in which it would be given work.
const goneSilence = 4 * time.Second

// Lost notes the proof that a node's process is gone. A word that it says afterwards takes that back.
func (t *HealthTable) Lost(node string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.nodes[node]
	if e == nil {
		return
	}
	e.gone = now
	if silent := now.Add(-goneSilence); e.at.After(silent) {
		e.at = silent
	}
	close(t.changed)
	t.changed = make(chan struct{})
}

func newHealthTable() *HealthTable {
	return &HealthTable{nodes: map[string]*healthEntry{}, changed: make(chan struct{})}
}

// Hear takes a report that was heard at a moment, if it is news.
func (t *HealthTable) Hear(h Heard) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.nodes[h.Node]
	if e == nil {
		e = &healthEntry{}
		t.nodes[h.Node] = e
	}
	direct := h.Kind == KindReport && e.advance(h.Report)
	if direct {
		e.applied = h.Applied
		e.touch(h.At)
	}
	if len(h.Payload) == 0 {
		return // only to say that it lives and how far its replica is
	}
	older := h.Start < e.last.Start || h.Start == e.last.Start && h.Seq <= e.last.Seq
	// A health report comes from the node itself: a smaller start then means that its clock was set back, not that it is old.
	if older && (!direct || h.Start == e.last.Start) {
		return
	}
	e.last = h
	e.touch(h.At)
	close(t.changed)
	t.changed = make(chan struct{})
}

func (t *HealthTable) News() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changed
}

func (t *HealthTable) Forget(keep func(node string) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for node := range t.nodes {
		if !keep(node) {
			delete(t.nodes, node)
		}
	}
}

func (t *HealthTable) All(now time.Time) []Health {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []Health
	for node, e := range t.nodes {
		if e.last.Payload != nil {
			all = append(all, Health{Node: node, Payload: e.last.Payload, Heard: now.Sub(e.at), Direct: e.last.Kind == KindReport})
		}
	}
	slices.SortFunc(all, func(a, b Health) int { return strings.Compare(a.Node, b.Node) })
	return all
}

// Last gives what a node said of itself last, nil if nothing.
func (t *HealthTable) Last(node string) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e := t.nodes[node]; e != nil {
		return e.last.Payload
	}
	return nil
}

// Progress gives how far a node's replica was, and how long ago it said so.
func (t *HealthTable) Progress(node string, now time.Time) (applied uint64, ago time.Duration, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.nodes[node]
	if e == nil || e.at.IsZero() {
		return 0, 0, false
	}
	return e.applied, now.Sub(e.at), true
}

// batch gives the states to hand to another node, heard last first, behind another report.
func (t *HealthTable) batch(now time.Time, first Heard) []byte {
	t.mu.Lock()
	var all []Heard
	for _, e := range t.nodes {
		if e.last.Payload != nil {
			h := e.last
			h.Kind, h.At = KindState, e.at
			all = append(all, h)
		}
	}
	t.mu.Unlock()
	slices.SortFunc(all, func(a, b Heard) int { return cmp.Or(b.At.Compare(a.At), strings.Compare(a.Node, b.Node)) })
	return encodeBatch(slices.Insert(all, 0, first), now)
}
