package api

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/fsm/spec"
)

// MessageAnswer is the answer of actions that have nothing else to tell.
type MessageAnswer struct {
	Message string `json:"message"`
	Codes   Codes  `json:"codes,omitzero"`
	// Removal is set only in the response to removing a user.
	Removal *UserRemoval `json:"removal,omitempty"`
}

// QueuePath is the path of an experiment, or of what it has.
func QueuePath(id uint64, what string) string {
	return "/api/queue/" + strconv.FormatUint(id, 10) + what
}

// Limits of a snapshot.
const (
	CodeTime = 10 * time.Minute
)

// Where code is sent.
const (
	CodePath      = "/api/code"
	CodeFilesPath = "/api/code/files"
)

// Stale describes an answer of a machine whose cluster has no leader: the state that it knew last.
type Stale struct {
	Node     string // who answered
	Age      time.Duration
	WaitsFor string // the machines without which there is no leader, such as "gpu2 or gpu3"
}

// HeaderFollowed is sent with a submission whose output a person follows: the end of a short one needs no notification.
const HeaderFollowed = "X-Cvlab-Followed"

// HeaderAsk is sent by whoever can ask a person. With AskMistakes a submission that cannot start is refused with StatusAsk instead of being
// queued, with AskAll one of many experiments, too. The same request without the header queues it.
const HeaderAsk = "X-Cvlab-Ask"

// AssistantPath is where coding assistants ask.
const AssistantPath = "/api/mcp"

// The headers of the API.
const (
	HeaderKey   = "Idempotency-Key"
	HeaderIndex = "X-Cvlab-Index"
	HeaderAge   = "X-Cvlab-Age-Ms"
	// HeaderWaitsFor marks an answer from the last known state of a cluster without a leader, and headerNode says whose answer it is.
	HeaderWaitsFor = "X-Cvlab-Waits-For"
	HeaderNode     = "X-Cvlab-Node"
	// HeaderIncomplete marks output whose end may be missing, because the machine that has all of it does not answer.
	HeaderIncomplete = "X-Cvlab-Incomplete"
	// HeaderAssistant names, escaped as in a query, the coding assistant through which a person asks.
	HeaderAssistant = "X-Cvlab-Assistant"
)

const (
	ProgramPath = "/api/cluster/program"
)

// Duration is written to JSON as seconds, and read from seconds or from text such as "12h".
type Duration = spec.Duration

// DurationText writes a duration without the parts that are zero: 5m, 1h30m.
func DurationText(d time.Duration) string {
	d = d.Round(time.Second)
	out := ""
	for _, u := range []struct {
		of   time.Duration
		name string
	}{{time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}} {
		if n := d / u.of; n > 0 {
			out += fmt.Sprintf("%d%s", n, u.name)
			d -= n * u.of
		}
	}
	if out == "" {
		return "0s"
	}
	return out
}

// Number is a value that may be missing: NaN and the infinities are null in JSON.
type Number float64

// MarshalJSON writes a number or null.
func (n Number) MarshalJSON() ([]byte, error) { return n.Append(nil), nil }

// Append appends the number, or null, to a text.
func (n Number) Append(b []byte) []byte {
	if math.IsNaN(float64(n)) || math.IsInf(float64(n), 0) {
		return append(b, "null"...)
	}
	return strconv.AppendFloat(b, float64(n), 'g', -1, 64)
}

// UnmarshalJSON reads a number; null becomes NaN.
func (n *Number) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		*n = Number(math.NaN())
		return nil
	}
	v, err := strconv.ParseFloat(string(data), 64)
	if err != nil {
		return fmt.Errorf("read number: %w", err)
	}
	*n = Number(v)
	return nil
}

// TimeOrNull gives a time for JSON, null for none.
func TimeOrNull(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// NonNil gives a slice for JSON that is never null.
func NonNil[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}
