package handler

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// DeadlineReader extends the read deadline before each read of a long request body.
type DeadlineReader struct {
	Body    io.Reader
	Control *http.ResponseController
}

// Read implements io.Reader.
func (p *DeadlineReader) Read(b []byte) (int, error) {
	_ = p.Control.SetReadDeadline(time.Now().Add(WriteTime))
	n, err := p.Body.Read(b)
	if errors.Is(err, io.EOF) {
		// After the body, an expired deadline would cancel the context of the whole connection.
		_ = p.Control.SetReadDeadline(time.Time{})
	}
	return n, err
}

// BadEventID returns the error for a Last-Event-ID that no server has issued.
func BadEventID() *api.Error {
	return api.NewError(http.StatusBadRequest, message.New("api.event_id_unknown"), message.New("api.begin_anew"))
}

// DeadlineWriter extends the write deadline before each write of a long response.
type DeadlineWriter struct {
	http.ResponseWriter
	Control *http.ResponseController
}

// Write implements io.Writer.
func (w *DeadlineWriter) Write(p []byte) (int, error) {
	_ = w.Control.SetWriteDeadline(time.Now().Add(WriteTime))
	return w.ResponseWriter.Write(p)
}

// Stream timeouts and intervals.
const (
	keepAlive   = 15 * time.Second
	WriteTime   = 30 * time.Second // a client that stalls this long is disconnected
	RecheckTime = time.Second      // how often a stream rechecks its token
)

// Stream writes one stream of server-sent events. Nothing is queued: a slow client blocks only its
// own stream, and its next event reflects the state at that time.
type Stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	last    time.Time // time of the last write
}

// OpenStream starts an event stream.
func OpenStream(w http.ResponseWriter) (*Stream, error) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // buffering proxies would delay events
	e := &Stream{w: w, control: http.NewResponseController(w)}
	// Ignore the error from writers that do not support deadlines, such as a test recorder.
	_ = e.control.SetReadDeadline(time.Time{})
	w.WriteHeader(http.StatusOK)
	return e, e.Comment("cvlab")
}

// Send writes an event. An empty id leaves the client's last event ID unchanged.
func (e *Stream) Send(id, name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode %s event: %w", name, err)
	}
	var b bytes.Buffer
	if id != "" {
		fmt.Fprintf(&b, "id: %s\n", id)
	}
	fmt.Fprintf(&b, "event: %s\ndata: %s\n\n", name, data)
	return e.write(b.Bytes())
}

// Comment writes a line that clients ignore.
func (e *Stream) Comment(text string) error { return e.write([]byte(": " + text + "\n\n")) }

// KeepAlive writes a comment if the stream has been idle for too long.
func (e *Stream) KeepAlive() error {
	if time.Since(e.last) < keepAlive {
		return nil
	}
	return e.Comment("keep-alive")
}

func (e *Stream) write(data []byte) error {
	_ = e.control.SetWriteDeadline(time.Now().Add(WriteTime))
	if _, err := e.w.Write(data); err != nil {
		return fmt.Errorf("write event: %w", err)
	}
	if err := e.control.Flush(); err != nil {
		return fmt.Errorf("flush event: %w", err)
	}
	e.last = time.Now()
	return nil
}

// ChangeCheck reports whether a response may have changed since a log index. It may have false
// positives, but no false negatives.
type ChangeCheck func(v fsm.View, after uint64) bool
