package api

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// MessageAnswer is the response of actions that return only a message.
type MessageAnswer struct {
	Message string `json:"message"`
	Codes   Codes  `json:"codes,omitzero"`
	// Removal is set only in the response to removing a user.
	Removal *UserRemoval `json:"removal,omitempty"`
	// Lost is set only in the response to removing a machine that had the last copy of something.
	Lost *AtRisk `json:"lost,omitempty"`
	// SingleCopy is what the removal of a machine has left without a second copy. Keep its disk.
	SingleCopy *AtRisk `json:"single_copy,omitempty"`
	// Uncopied is MachineStorage.Uncopied of a machine that was removed.
	Uncopied string `json:"uncopied,omitempty"`
}

// QueuePath returns the path of an experiment or of one of its subresources.
func QueuePath(id uint64, what string) string {
	return "/api/queue/" + strconv.FormatUint(id, 10) + what
}

// Limits for code snapshots.
const (
	CodeTime = 10 * time.Minute
)

// Paths for uploading code.
const (
	CodePath      = "/api/code"
	CodeFilesPath = "/api/code/files"
)

// Stale describes a response from a machine whose cluster has no leader. Such a response reflects
// the last known state.
type Stale struct {
	Node     string // the responding node
	Age      time.Duration
	WaitsFor string // machines needed to elect a leader, such as "gpu2 or gpu3"
}

// HeaderFollowed is sent with a submission whose output the user follows, so a short run needs no
// notification when it ends.
const HeaderFollowed = "X-Cvlab-Followed"

// HeaderAsk is sent by clients that can prompt the user. With AskMistakes, a submission that cannot
// start is rejected with StatusAsk instead of being queued. With AskAll, so is a submission of many
// experiments, or one with Preview.Doubts. The same request without the header queues it.
const HeaderAsk = "X-Cvlab-Ask"

// AssistantPath is the endpoint for coding assistants.
const AssistantPath = "/api/mcp"

// HTTP headers of the API.
const (
	HeaderKey   = "Idempotency-Key"
	HeaderIndex = "X-Cvlab-Index"
	HeaderAge   = "X-Cvlab-Age-Ms"
	// HeaderWaitsFor marks a response from the last known state of a cluster without a leader.
	// HeaderNode names the responding node.
	HeaderWaitsFor = "X-Cvlab-Waits-For"
	HeaderNode     = "X-Cvlab-Node"
	// HeaderIncomplete marks output whose end may be missing, because the machine with the complete
	// output is unreachable, and a ZIP archive that lacks files.
	HeaderIncomplete = "X-Cvlab-Incomplete"
	// HeaderAssistant holds the query-escaped name of the coding assistant that makes the request
	// for a user.
	HeaderAssistant = "X-Cvlab-Assistant"
)

const (
	ProgramPath = "/api/cluster/program"
)

// Duration is encoded in JSON as seconds, and decoded from seconds or from a string such as "12h".
type Duration = spec.Duration

// DurationText formats a duration without its zero components: 5m, 1h30m.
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

// MarshalJSON encodes a number or null.
func (n Number) MarshalJSON() ([]byte, error) { return n.Append(nil), nil }

// Append appends the number, or null, to b.
func (n Number) Append(b []byte) []byte {
	if math.IsNaN(float64(n)) || math.IsInf(float64(n), 0) {
		return append(b, "null"...)
	}
	return strconv.AppendFloat(b, float64(n), 'g', -1, 64)
}

// UnmarshalJSON decodes a number. null becomes NaN.
func (n *Number) UnmarshalJSON(data []byte) error { return (*fsm.Real)(n).UnmarshalJSON(data) }

// TimeOrNull returns a pointer to t, or nil (null in JSON) if t is zero.
func TimeOrNull(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// NonNil returns s, or an empty slice if s is nil, so that it is never null in JSON.
func NonNil[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}
