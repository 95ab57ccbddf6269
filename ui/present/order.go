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
	"github.com/deveronica/cvlab/fsm/metricname"
)

// SortWords returns the sort orders that a list supports.
func SortWords() []string {
	return []string{"id", "name", "project", "user", "status", "priority", "created", "started", "ended", "queue", "best.NAME", "metrics.NAME", "min.NAME", "max.NAME", "params.KEY"}
}

// sortKey returns the key function of a sort order. Keys are compared before IDs.
func (s *Presenter) sortKey(order string) (func(*fsm.Experiment) string, bool) {
	word, turned := strings.CutPrefix(order, "-")
	if of, name, is := strings.Cut(word, "."); is {
		if of == "best" {
			return s.valueKey(of, name, turned), metricname.GuessGoal(name) != ""
		}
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

// queueKey sorts running experiments first, then pending ones in start order, then held ones, and
// finished ones last.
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

// waitingKey is the key prefix of pending experiments.
const waitingKey = "1"

// follow moves a queue cursor along with its experiment, since positions change whenever an
// experiment starts. If the cursor's own experiment has started, all pending experiments were
// behind it.
func (s *Presenter) follow(c *cursor) {
	if c == nil || strings.TrimPrefix(c.Sort, "-") != "queue" || !strings.HasPrefix(c.Key, waitingKey) {
		return
	}
	switch e := s.View.Experiment(c.ID); {
	case e != nil && e.Status == fsm.Pending:
		c.Key = s.queueKey(e)
	case e != nil && e.Attempts > 0:
		c.Key = waitingKey
	default: // held or cancelled: the next one took its position
		c.ID = 0
	}
}

// Lines returns the IDs of the pending experiments in start order, as strings such as "7,1-3,9".
// Only experiments in the same string can be moved past each other.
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

// numberKey returns a JSON-safe string that sorts in the same order as the number.
func numberKey(n int64) string {
	return hexKey(uint64(n) ^ 1<<63)
}

// hexKey formats n as 16 hexadecimal digits. Every row of a list needs such a key, and fmt takes
// five times as long.
func hexKey(n uint64) string {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 24), n)
	return string(hex.AppendEncode(b[8:], b))
}

// valueKey orders by a metric or a parameter. Experiments without the value come last in both
// directions, as do diverged runs when the order is a ranking.
func (s *Presenter) valueKey(of, name string, turned bool) func(*fsm.Experiment) string {
	last := "~"
	if turned {
		last = ""
	}
	goal := fsm.Goal(of)
	sign := 1.0
	if of == "best" {
		goal = fsm.Goal(metricname.GuessGoal(name))
		if goal == fsm.Max {
			sign = -1
		}
	}
	return func(e *fsm.Experiment) string {
		v := math.NaN()
		switch of {
		case "metrics":
			v = e.Results.Figure(of, name)
		case "params":
			if raw := s.param(e, name); raw != nil {
				text := plainValue(raw)
				n, err := strconv.ParseFloat(text, 64)
				if err != nil {
					return "t" + message.Clip(text, 256) // sorts after all numbers
				}
				v = n
			}
		default:
			v = sign * e.ResultFor(name, goal).Value
		}
		if math.IsNaN(v) {
			return last
		}
		return floatKey(v)
	}
}

// floatKey returns a string that sorts in the same order as the number.
func floatKey(v float64) string {
	bits := math.Float64bits(v)
	if bits>>63 == 1 {
		return hexKey(^bits)
	}
	return hexKey(bits | 1<<63)
}
