package fsm_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// args holds the words of a line and its NAME=VALUE pairs. An underscore represents a space.
type args struct {
	t     *testing.T
	words []string
	named map[string]string
}

func parseArgs(t *testing.T, rest string) args {
	a := args{t: t, named: map[string]string{}}
	for w := range strings.FieldsSeq(rest) {
		if k, v, ok := strings.Cut(w, "="); ok {
			a.named[k] = strings.ReplaceAll(v, "_", " ")
		} else {
			a.words = append(a.words, w)
		}
	}
	return a
}

func (a args) has(word string) bool { return slices.Contains(a.words, word) }

func (a args) word(i int) string {
	if i >= len(a.words) {
		a.t.Fatalf("a word is missing after %v", a.words)
	}
	return a.words[i]
}

func (a args) number(name string) int {
	v, given := a.named[name]
	if !given {
		return 0
	}
	n, err := strconv.Atoi(v)
	if err != nil {
		a.t.Fatalf("%s: %v", name, err)
	}
	return n
}

func (a args) duration(name string) fsm.Duration {
	var d fsm.Duration
	if text := a.named[name]; text != "" {
		if err := d.UnmarshalText([]byte(text)); err != nil {
			a.t.Fatalf("%s: %v", name, err)
		}
	}
	return d
}

// load parses the GPU times measured=10s idle=5s. It returns nil if they are absent.
func (a args) load() *fsm.GPULoad {
	if a.named["measured"] == "" {
		return nil
	}
	millis := func(name string) fsm.Millis { return fsm.Millis(time.Duration(a.duration(name)).Milliseconds()) }
	return &fsm.GPULoad{Measured: millis("measured"), Idle: millis("idle")}
}

func (a args) list(name string) []string {
	if a.named[name] == "" {
		return nil
	}
	return strings.Split(a.named[name], ",")
}

// slots parses NODE:GPU+GPU,NODE,…
func (a args) slots(name string) []fsm.Slot {
	var slots []fsm.Slot
	for _, w := range a.list(name) {
		node, gpus, _ := strings.Cut(w, ":")
		s := fsm.Slot{Node: node}
		if gpus != "" {
			s.GPUs = strings.Split(gpus, "+")
		}
		slots = append(slots, s)
	}
	return slots
}

func ids(t *testing.T, words []string) []uint64 {
	var ids []uint64
	for _, w := range words {
		id, err := strconv.ParseUint(w, 10, 64)
		if err != nil {
			t.Fatalf("experiment %q: %v", w, err)
		}
		ids = append(ids, id)
	}
	return ids
}

func (a args) ids() []uint64 {
	if len(a.words) == 0 {
		return nil
	}
	return ids(a.t, strings.Split(a.words[0], ","))
}

// attempt returns the token that a line names, and the node that reports for it.
func (a args) attempt(l *lab) (fsm.Token, string) {
	var token fsm.Token
	if text := a.named["token"]; text != "" {
		parsed, err := fsm.ParseToken(text)
		if err != nil {
			a.t.Fatal(err)
		}
		token = parsed
	} else {
		token = l.experiment(a.ids()[0]).Token
	}
	node := a.named["node"]
	if at := l.state.View().Attempt(token); node == "" && at != nil {
		node = at.Node
	}
	return token, node
}

func (a args) machine(name string) fsm.Node {
	n := machine(name, a.number("gpus"))
	n.CPUSlots = a.number("cpu")
	n.BootID = a.named["boot"]
	n.NoExec = a.has("server-only")
	if id := a.named["id"]; id != "" {
		n.ID = id
	}
	return n
}

func (a args) given(name string) *string {
	if v, is := a.named[name]; is {
		return &v
	}
	return nil
}

// results parses loss=0.5 (the last value, with extremes around it), epoch=2, epochs=4 and
// tail=WORDS. It returns nil if all are absent.
func (a args) results() *fsm.Results {
	r := &fsm.Results{Epoch: a.number("epoch"), Epochs: a.number("epochs"), Tail: a.named["tail"]}
	if r.Epochs > 0 {
		r.Fraction = float64(r.Epoch) / float64(r.Epochs)
	}
	if text, is := a.named["loss"]; is {
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			a.t.Fatal(err)
		}
		r.Metrics = []fsm.Metric{{Name: "loss", Last: fsm.Real(v), Min: fsm.Real(v / 2), Max: fsm.Real(2 * v)}}
	}
	return r
}

// resumed parses resumed=TOKEN/SEQ.
func (a args) resumed() *fsm.Resumed {
	token, seq, given := strings.Cut(a.named["resumed"], "/")
	if !given {
		return nil
	}
	parsed, err := fsm.ParseToken(token)
	if err != nil {
		a.t.Fatal(err)
	}
	n, err := strconv.ParseUint(seq, 10, 64)
	if err != nil {
		a.t.Fatal(err)
	}
	return &fsm.Resumed{Token: parsed, Seq: n}
}

// limit parses user=NAME or project=NAME, gpus=4, waiting=200, disk=BYTES, urgent=yes or no, and
// unset=gpus,disk.
func (a args) limit() *fsm.SetLimit {
	c := &fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: a.named["user"], Project: a.named["project"]}}, Unset: a.list("unset")}
	for name, to := range map[string]**int64{"gpus": &c.Limit.GPUs, "waiting": &c.Limit.Waiting, "disk": &c.Limit.Disk} {
		if _, given := a.named[name]; given {
			*to = ptr(int64(a.number(name)))
		}
	}
	if v, given := a.named["urgent"]; given {
		c.Limit.Urgent = ptr(v == "yes")
	}
	return c
}
