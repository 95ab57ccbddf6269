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

// PatientReader gives each piece of a long request its own time.
type PatientReader struct {
	Body    io.Reader
	Control *http.ResponseController
}

// Read implements io.Reader.
func (p *PatientReader) Read(b []byte) (int, error) {
	_ = p.Control.SetReadDeadline(time.Now().Add(WriteTime))
	n, err := p.Body.Read(b)
	if errors.Is(err, io.EOF) {
		// After the body, an expired deadline would cancel the context of the whole connection.
		_ = p.Control.SetReadDeadline(time.Time{})
	}
	return n, err
}

// BadEventID is the answer to a Last-Event-ID that no server has given.
func BadEventID() *api.Error {
	return api.NewError(http.StatusBadRequest, message.New("api.event_id_unknown"), message.New("api.begin_anew"))
}

// PatientWriter gives each piece of a long answer its own time.
type PatientWriter struct {
	http.ResponseWriter
	Control *http.ResponseController
}

// Write implements io.Writer.
func (w *PatientWriter) Write(p []byte) (int, error) {
	_ = w.Control.SetWriteDeadline(time.Now().Add(WriteTime))
	return w.ResponseWriter.Write(p)
}

// Times of a stream.
const (
	keepAlive   = 15 * time.Second
	WriteTime   = 30 * time.Second // a reader that takes nothing for so long is cut off
	RecheckTime = time.Second      // how often a stream looks whether its token is still good
)

// Stream writes one stream of server-sent events. Nothing is queued: a slow reader holds up only itself, and what it is told
// next is what is true then.
type Stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	last    time.Time // of the last byte
}

// OpenStream begins a stream of events.
func OpenStream(w http.ResponseWriter) (*Stream, error) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // proxies that collect answers would hold events back
	e := &Stream{w: w, control: http.NewResponseController(w)}
	// Where deadlines are not possible (a test's recorder), none are set either.
	_ = e.control.SetReadDeadline(time.Time{})
	w.WriteHeader(http.StatusOK)
	return e, e.Comment("cvlab")
}

// Send writes an event; an empty id leaves the reader's last one as it is.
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

// Comment writes a line that readers of events skip.
func (e *Stream) Comment(text string) error { return e.write([]byte(": " + text + "\n\n")) }

// KeepAlive keeps the connection alive when nothing was sent for long.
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

// News says whether an answer may be another one than at a place in the log. It may say so too often, and never too rarely.
type News func(v fsm.View, after uint64) bool
