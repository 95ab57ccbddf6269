package present

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// SortWords are the orders that a list can have.
func SortWords() []string {
	return []string{"id", "name", "project", "user", "status", "priority", "created", "started", "ended", "queue", "metrics.NAME", "min.NAME", "max.NAME", "params.KEY"}
}

// sortKey gives what an order compares before the number.
func (s *Presenter) sortKey(order string) (func(*fsm.Experiment) string, bool) {
	word, turned := strings.CutPrefix(order, "-")
	if of, name, is := strings.Cut(word, "."); is {
		known := name != "" && slices.Contains([]string{"metrics", "min", "max", "params"}, of)
		return s.valueKey(of, name, turned), known
	}
	switch word {
	case "id":
		return func(*fsm.Experiment) string { return "" }, true
	case "name":
		return func(e *fsm.Experiment) string { return message.Clip(e.Name, 256) }, true
	case "project":
		return func(e *fsm.Experiment) string { return message.Clip(e.Project, 256) }, true
	case "user":
		return func(e *fsm.Experiment) string { return message.Clip(e.User, 256) }, true
	case "status":
		return func(e *fsm.Experiment) string { return string(e.Status) }, true
	case "priority":
		return func(e *fsm.Experiment) string { return numberKey(int64(e.Priority)) }, true
	case "created":
		return func(e *fsm.Experiment) string { return timeKey(e.CreatedAt) }, true
	case "started":
		return func(e *fsm.Experiment) string { return timeKey(e.StartedAt) }, true
	case "ended":
		return func(e *fsm.Experiment) string { return timeKey(e.EndedAt) }, true
	case "queue":
		return s.queueKey, true
	}
	return nil, false
}

// queueKey sorts what runs before what waits, in the order in which it starts, then what is held, and what has ended.
func (s *Presenter) queueKey(e *fsm.Experiment) string {
	switch e.Status {
	case fsm.Running:
		return "0" + numberKey(-int64(e.Priority))
	case fsm.Pending:
		return waitingKey + numberKey(int64(s.View.Position(e.ID)))
	case fsm.Held:
		return "2" + numberKey(-int64(e.Priority))
	}
	return "3"
}

// waitingKey begins the keys of the experiments that wait.
const waitingKey = "1"

// follow moves a cursor in the queue along with its experiment, since positions change whenever one starts. If it has started itself, all
// that wait stood behind it.
func (s *Presenter) follow(c *cursor) {
	if c == nil || strings.TrimPrefix(c.Sort, "-") != "queue" || !strings.HasPrefix(c.Key, waitingKey) {
		return
	}
	switch e := s.View.Experiment(c.ID); {
	case e != nil && e.Status == fsm.Pending:
		c.Key = s.queueKey(e)
	case e != nil && e.Attempts > 0:
		c.Key = waitingKey
	default: // held or cancelled: the next one has taken its position
		c.ID = 0
	}
}

// Lines gives the numbers of the waiting experiments in the order in which they start, such as "7,1-3,9". Only those of one text can be
// moved past each other.
func Lines(v fsm.View) []string {
	lines := []string{}
	var b strings.Builder
	queue := v.Queue()
	for i := 0; i < len(queue); {
		first := i
		for i++; i < len(queue) && queue[i].ID == queue[i-1].ID+1 && queue[i].Priority == queue[first].Priority; i++ {
		}
		fmt.Fprint(&b, queue[first].ID)
		if i-first > 1 {
			fmt.Fprint(&b, "-", queue[i-1].ID)
		}
		if i < len(queue) && queue[i].Priority == queue[first].Priority {
			b.WriteByte(',')
			continue
		}
		lines = append(lines, b.String())
		b.Reset()
	}
	return lines
}

func timeKey(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return numberKey(t.UnixNano())
}

// numberKey is text that sorts as the number does, and survives JSON.
func numberKey(n int64) string {
	return hexKey(uint64(n) ^ 1<<63)
}

// hexKey is 16 hexadecimal digits: every row of a list has such a key, and fmt takes five times as long.
func hexKey(n uint64) string {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 24), n)
	return string(hex.AppendEncode(b[8:], b))
}

// valueKey orders by a metric or a swept value. What has none comes last, whichever way the order is turned.
func (s *Presenter) valueKey(of, name string, turned bool) func(*fsm.Experiment) string {
	last := "~"
	if turned {
		last = ""
	}
	return func(e *fsm.Experiment) string {
		v := math.NaN()
		if of != "params" {
			v = e.Results.Figure(of, name)
		} else if raw := s.param(e, name); raw != nil {
			text := plainValue(raw)
			n, err := strconv.ParseFloat(text, 64)
			if err != nil {
				return "t" + message.Clip(text, 256) // behind all numbers
			}
			v = n
		}
		if math.IsNaN(v) {
			return last
		}
		return floatKey(v)
	}
}

// floatKey is text that sorts as the number does.
func floatKey(v float64) string {
	bits := math.Float64bits(v)
	if bits>>63 == 1 {
		return hexKey(^bits)
	}
	return hexKey(bits | 1<<63)
}
