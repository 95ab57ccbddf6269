package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/ui/api"
)

// Metrics returns the series of an experiment's attempt (0 for the newest), with at most points
// values each. If points is 0, it returns only the summaries. If no keys are given, it returns all
// series.
func (c *Client) Metrics(ctx context.Context, id uint64, attempt, points int, keys ...string) (api.Metrics, error) {
	q := url.Values{"points": {strconv.Itoa(points)}, "keys": keys, "attempt": {strconv.Itoa(attempt)}}
	return Get[api.Metrics](ctx, c, api.QueuePath(id, "/metrics"), q)
}

// TrainingMetrics is like Metrics, but in a run with several trainings a key selects one series of
// each, such as #2/val_acc for val_acc.
func (c *Client) TrainingMetrics(ctx context.Context, id uint64, attempt, points int, keys ...string) (api.Metrics, error) {
	q := url.Values{"points": {strconv.Itoa(points)}, "keys": keys, "attempt": {strconv.Itoa(attempt)}, "training": {"each"}}
	return Get[api.Metrics](ctx, c, api.QueuePath(id, "/metrics"), q)
}

// Checkpoints lists the newest published checkpoints of an experiment, newest first.
func (c *Client) Checkpoints(ctx context.Context, id uint64) (api.CheckpointsAnswer, error) {
	return Get[api.CheckpointsAnswer](ctx, c, api.QueuePath(id, "/checkpoints"), nil)
}

// FilesQuery selects the files of an attempt.
type FilesQuery struct {
	ID      uint64
	Attempt int    // 0 for the newest
	Rank    int    // selects a machine of a gang
	Cursor  string // from RunFiles.Next
	Limit   int    // 1 to 10,000; 0 means 1000
}

// values omits Cursor and Limit, which a request for one file must not have.
func (q FilesQuery) values() url.Values {
	return numbers(map[string]int64{"attempt": int64(q.Attempt), "rank": int64(q.Rank)})
}

// Files lists one page of the files that an attempt has written.
func (c *Client) Files(ctx context.Context, q FilesQuery) (api.RunFiles, error) {
	v := q.values()
	if q.Limit > 0 {
		v.Set("limit", strconv.Itoa(q.Limit))
	}
	if q.Cursor != "" {
		v.Set("cursor", q.Cursor)
	}
	return Get[api.RunFiles](ctx, c, api.QueuePath(q.ID, "/files"), v)
}

// Locate finds the file or directory that a source selects, such as 17:best or 17/last.pt.
func (c *Client) Locate(ctx context.Context, source string) (api.Located, error) {
	return Get[api.Located](ctx, c, "/api/locate", url.Values{"source": {source}})
}

// OpenFile returns the content of a file starting at an offset, and the file's current total size.
// An offset at or past the end results in an *api.Error with status 416.
func (c *Client) OpenFile(ctx context.Context, q FilesQuery, file string, from int64) (io.ReadCloser, int64, error) {
	resp, err := c.open(ctx, call{method: http.MethodGet, path: api.QueuePath(q.ID, "/files/"+file), query: q.values(), accept: "*/*", from: from})
	if err != nil {
		return nil, 0, err
	}
	size := resp.ContentLength
	if from > 0 {
		_, total, _ := strings.Cut(resp.Header.Get("Content-Range"), "/")
		if size, err = strconv.ParseInt(total, 10, 64); err != nil || resp.StatusCode != http.StatusPartialContent {
			resp.Body.Close()
			return nil, 0, fmt.Errorf("read %s from byte %d: the server returned %s instead of the requested range", file, from, resp.Status)
		}
	}
	return resp.Body, size, nil
}

// SumFile returns the SHA-256 of size bytes of a file, at most api.MaxSum, computed on the machine
// that stores it. If the file has become shorter, it returns an *api.Error with status 409.
func (c *Client) SumFile(ctx context.Context, q FilesQuery, file string, from, size int64) ([]byte, error) {
	v := q.values()
	v.Set("sha256", strconv.FormatInt(size, 10))
	v.Set("from", strconv.FormatInt(from, 10))
	sum, err := Get[api.FileSum](ctx, c, api.QueuePath(q.ID, "/files/"+file), v)
	if err != nil {
		return nil, err
	}
	return hex.DecodeString(sum.SHA256)
}

// LogOptions specifies which output to read.
type LogOptions struct {
	// Attempt is the attempt number. 0 means the newest attempt and, when following, all later
	// ones.
	Attempt int
	// Rank selects the machine of a multi-machine experiment.
	Rank int
	From int64 // bytes to skip at the start
	Tail int   // last lines only, 0 for all; overrides From
	// File selects one of api.Attempt.Logs instead of the output.
	File string
}

func (o LogOptions) values() url.Values {
	v := numbers(map[string]int64{"attempt": int64(o.Attempt), "rank": int64(o.Rank), "from": o.From, "tail": int64(o.Tail)})
	if o.File != "" {
		v.Set("file", o.File)
	}
	return v
}

// numbers builds a query from the values that are positive.
func numbers(list map[string]int64) url.Values {
	v := url.Values{}
	for key, n := range list {
		if n > 0 {
			v.Set(key, strconv.FormatInt(n, 10))
		}
	}
	return v
}

// LogPiece is a chunk of followed output.
type LogPiece struct {
	Attempt int
	From    int64 // offset of the first byte within the attempt's output
	Data    []byte
	// Note is a message from cvlab instead of output, such as that the next attempt is starting.
	// Data is then empty.
	Note string
}

// Output is what an attempt has printed.
type Output struct {
	io.ReadCloser
	// Incomplete reports that the end may be missing, because the machine with the complete output
	// is unreachable.
	Incomplete bool
	// Attempt is the number of the attempt, or 0 if there is none yet.
	Attempt int
	// From is the offset of the first byte within the attempt's output.
	From int64
}

// Logs returns the output so far as a byte stream. The caller must close it.
func (c *Client) Logs(ctx context.Context, id uint64, o LogOptions) (*Output, error) {
	resp, err := c.open(ctx, call{method: http.MethodGet, path: api.QueuePath(id, "/logs"), query: o.values(), accept: "text/plain"})
	if err != nil {
		return nil, err
	}
	attempt, _ := strconv.Atoi(resp.Header.Get("X-Cvlab-Attempt")) // absent before the first attempt
	from, _ := strconv.ParseInt(resp.Header.Get("X-Cvlab-From"), 10, 64)
	return &Output{resp.Body, resp.Header.Get(api.HeaderIncomplete) != "", attempt, from}, nil
}

// LogFiles returns the number of an attempt and the files that its trainings print to instead of
// its output. Attempt 0 is the newest.
func (c *Client) LogFiles(ctx context.Context, id uint64, attempt int) (number int, files []string, err error) {
	d, err := c.Get(ctx, id)
	number = cmp.Or(attempt, d.Attempt)
	for _, a := range d.Attempts {
		if a.Number == number {
			files = a.Logs
		}
	}
	return number, files, err
}

// LogTimes returns the times at which the output from o.From on was written. It ignores o.Tail.
func (c *Client) LogTimes(ctx context.Context, id uint64, o LogOptions) (api.LogTimes, error) {
	o.Tail = 0
	return Get[api.LogTimes](ctx, c, api.QueuePath(id, "/logs/times"), o.values())
}

// FollowLogs passes each chunk of output to fn as it arrives, across attempts, and returns the
// final status when the experiment ends (or the attempt, if o.Attempt is set). If a server fails,
// it resumes at the same position on another one. It stops if fn returns an error.
func (c *Client) FollowLogs(ctx context.Context, id uint64, o LogOptions, fn func(LogPiece) error) (api.FinalStatus, error) {
	f := follower{fn: fn}
	q := call{method: http.MethodGet, path: api.QueuePath(id, "/logs"), query: o.values(), accept: "text/event-stream"}
	err := c.stream(ctx, q, f.event)
	if errors.Is(err, errStreamDone) {
		return f.final, nil
	}
	return f.final, err
}

type follower struct {
	fn    func(LogPiece) error
	final api.FinalStatus
}

func (f *follower) event(e rawEvent) error {
	var log api.LogEvent
	var note api.NoteEvent
	into := map[string]any{"log": &log, "note": &note, "end": &f.final}[e.name]
	if into == nil {
		return nil
	}
	if err := json.Unmarshal(e.data, into); err != nil {
		return fmt.Errorf("decode %s event: %w", e.name, err)
	}
	switch e.name {
	case "note":
		return f.fn(LogPiece{Attempt: note.Attempt, Note: note.Sentence})
	case "end":
		return errStreamDone
	}
	data := []byte(log.Data)
	if len(log.Bytes) > 0 {
		data = log.Bytes
	}
	return f.fn(LogPiece{Attempt: log.Attempt, From: log.From, Data: data})
}
