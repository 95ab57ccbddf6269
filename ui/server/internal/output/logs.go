package output

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/live"
)

// Sizes of reading output.
const (
	logPiece  = 128 << 10 // bytes in one event
	copyPiece = 1 << 20   // bytes read at once for a download; each read verifies the chunks at its ends again
	tailPiece = 64 << 10
	tailMost  = 64 << 20 // bytes looked through backwards for the last lines
	maxTail   = 1_000_000
)

// Logs serves the output of runs.
type Logs struct {
	access
	live *live.Status
}

// NewLogs returns a Logs that reads through gate. status explains why a followed run is pending.
func NewLogs(base *handler.Base, gate *runaccess.Gate, status *live.Status) *Logs {
	return &Logs{access: access{base, gate}, live: status}
}

// logQuery is what a request asks for.
type logQuery struct {
	attempt int // 0: the newest
	rank    int // of the machine, in a gang
	from    int64
	max     int64 // bytes at most, 0 for no limit; not for live output
	tail    int
	file    string // one of fsm.Attempt.Logs, or "" for the output
}

func parseLogQuery(r *http.Request) (logQuery, error) {
	v := r.URL.Query()
	q := logQuery{file: v.Get("file")}
	var err error
	if q.attempt, err = handler.BoundedInt(v, "attempt", 0, 0, 1<<31-1); err != nil {
		return q, err
	}
	if q.rank, err = handler.BoundedInt(v, "rank", 0, 0, fsm.MaxGang-1); err != nil {
		return q, err
	}
	if q.tail, err = handler.BoundedInt(v, "tail", 0, 0, maxTail); err != nil {
		return q, err
	}
	from, err := handler.BoundedInt(v, "from", 0, 0, 1<<62)
	q.from = int64(from)
	if err != nil {
		return q, err
	}
	most, err := handler.BoundedInt(v, "max", 0, 0, 1<<62)
	q.max = int64(most)
	return q, err
}

// Get gives output as text, or live as events.
func (s *Logs) Get(w http.ResponseWriter, r *http.Request) error {
	q, e, a, err := s.logPlace(r)
	if err != nil {
		return err
	}
	if strings.Contains(r.Header.Get("Accept"), "text/event-stream") {
		return s.followLogs(w, r, e.ID, q)
	}
	return s.plainLogs(w, r, a, q)
}

// logPlace reads whose output is meant; the attempt is nil when there is none yet.
func (s *Logs) logPlace(r *http.Request) (logQuery, *fsm.Experiment, *attemptLog, error) {
	q, err := parseLogQuery(r)
	if err != nil {
		return q, nil, nil, err
	}
	view := s.View(r)
	e, err := handler.ExperimentOf(view, r)
	if err != nil {
		return q, nil, nil, err
	}
	if q.attempt > e.Attempts {
		return q, nil, nil, noAttempt(e, q.attempt)
	}
	if nodes := max(1, view.Spec(e).Device.Nodes); q.rank >= nodes {
		return q, nil, nil, api.NewError(http.StatusNotFound, message.New("api.rank_not_found", "experiment", e.ID, "rank", q.rank), message.New("api.ranks", "nodes", nodes))
	}
	a := logOf(attemptOf(view, e, q.attempt), q.rank, q.file)
	isListed := a != nil && slices.Contains(a.Logs, q.file)
	isResuming := r.Header.Get("Last-Event-ID") != "" // a new attempt may not list the file yet
	if q.file != "" && !isListed && !isResuming {
		return q, nil, nil, api.NewError(http.StatusNotFound, message.New("api.log_not_found", "file", message.Clip(q.file, 200), "experiment", e.ID))
	}
	if err := Refusal(s.files(r.Context()).Check(e.ID, cmp.Or(q.file, runs.Output))); err != nil {
		return q, nil, nil, err
	}
	return q, e, a, nil
}

// plainLogs copies the output as it is now, piece by piece: no output is too long for it.
func (s *Logs) plainLogs(w http.ResponseWriter, r *http.Request, a *attemptLog, q logQuery) error {
	h := w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	if a == nil {
		w.WriteHeader(http.StatusOK)
		return nil
	}
	h.Set("X-Cvlab-Attempt", strconv.Itoa(a.Number))
	size, incomplete, err := s.logSize(r.Context(), a)
	if errors.Is(err, fs.ErrNotExist) && a.Open() {
		size, err = 0, nil // it has written nothing yet
	}
	if err == nil && q.tail > 0 {
		q.from, err = s.tailStart(r.Context(), a, size, q.tail)
	}
	if err != nil {
		return s.logError(r, a, err)
	}
	from := min(q.from, size)
	if q.max > 0 {
		size = min(size, from+q.max)
	}
	// The length is told before, so that a copy that breaks off is not taken for a whole one.
	h.Set("Content-Length", strconv.FormatInt(size-from, 10))
	h.Set("X-Cvlab-From", strconv.FormatInt(from, 10))
	h.Set("X-Cvlab-Next", strconv.FormatInt(size, 10))
	if incomplete {
		h.Set(api.HeaderIncomplete, "1")
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	_ = control.SetWriteDeadline(time.Now().Add(handler.WriteTime))
	w.WriteHeader(http.StatusOK)
	for gap := int64(-1); from < size; {
		c, err := s.output(r.Context(), a, runs.Part{From: from, Most: int(min(copyPiece, size-from))})
		if gap < 0 {
			gap = c.Gap.To
		} else if c.Gap.To > gap && from > c.Gap.At {
			err = runs.ErrChanged // the rest would not continue what was sent
		}
		if err != nil || len(c.Data) == 0 {
			s.Log.WarnContext(r.Context(), "output transfer interrupted", "experiment", a.Experiment, "attempt", a.Number, "at", from, "error", err)
			return nil // the connection is closed, since the promised length was not written
		}
		_ = control.SetWriteDeadline(time.Now().Add(handler.WriteTime))
		if _, err := w.Write(c.Data[:min(int64(len(c.Data)), size-from)]); err != nil {
			return nil
		}
		from += int64(len(c.Data))
	}
	return nil
}

// logSize gives the length of an output, and whether its end may be missing.
func (s *Logs) logSize(ctx context.Context, a *attemptLog) (size int64, incomplete bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, handler.Timeout)
	defer cancel()
	c, err := s.output(ctx, a, runs.Part{Most: 1})
	return c.Size, c.Incomplete, err
}

func (s *Logs) logError(r *http.Request, a *attemptLog, err error) error {
	if refusal := Refusal(err); refusal != nil {
		return refusal
	}
	node := present.New(s.View(r)).NodeName(a.Node)
	if errors.Is(err, fs.ErrNotExist) && a.FilesDeleted {
		return api.NewError(http.StatusNotFound, deleted(s.Cluster.State().View(), a.Attempt))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return api.NewError(http.StatusNotFound, message.New("api.output_not_found", "attempt", a.Number, "experiment", a.Experiment), message.New("api.ran_on", "node", node))
	}
	if errors.Is(err, runs.ErrNotRegular) { // asking again would not help
		return api.NewError(http.StatusConflict, message.New("api.file_unreadable", "file", cmp.Or(a.file, "out.log"), "reason", runs.ErrNotRegular))
	}
	return s.NotNow(r, err, message.New("api.output_unavailable", "node", node))
}

// tailStart gives the offset at which the last lines begin.
func (s *Logs) tailStart(ctx context.Context, a *attemptLog, size int64, lines int) (int64, error) {
	end := size
	for end > 0 && size-end < tailMost {
		from := max(0, end-tailPiece)
		data, err := s.readAll(ctx, a, from, end)
		if err != nil {
			return 0, err
		}
		for i := len(data) - 1; i >= 0; i-- {
			if data[i] != '\n' || from+int64(i) == size-1 {
				continue
			}
			if lines--; lines == 0 {
				return from + int64(i) + 1, nil
			}
		}
		end = from
	}
	return end, nil
}

func (s *Logs) readAll(ctx context.Context, a *attemptLog, from, to int64) ([]byte, error) {
	var b bytes.Buffer
	for at := from; at < to; {
		c, err := s.output(ctx, a, runs.Part{From: at, Most: int(to - at)})
		if err != nil {
			return nil, err
		}
		if len(c.Data) == 0 {
			return nil, fmt.Errorf("read output: no data at offset %d of %d", at, c.Size)
		}
		b.Write(c.Data)
		at += int64(len(c.Data))
	}
	return b.Bytes()[:to-from], nil
}
