package results

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/outlog"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// logWriter prints output, optionally with the time of each line.
type logWriter struct {
	out, notes io.Writer
	// fetch returns the times of an attempt from an offset on. It is nil without --timestamps.
	fetch func(attempt int, from int64) (api.LogTimes, error)
	// pause waits before the times of new output are requested again.
	pause func() error

	attempt int
	offset  int64         // of the next byte
	midLine bool          // the next byte continues a line
	times   []api.LogTime // from offset on
	none    bool          // the attempt has no timestamps
	late    bool          // waiting for times was in vain, so do not wait again
	warned  bool
}

// timesPolls is how often the times of new output are requested before it is printed without them.
const timesPolls = 12

// newLogWriter returns a writer for the output of one rank of an experiment.
func newLogWriter(ctx context.Context, c *client.Client, id uint64, rank int, timestamps bool, out, notes io.Writer) *logWriter {
	w := &logWriter{out: out, notes: notes}
	if timestamps {
		w.fetch = func(attempt int, from int64) (api.LogTimes, error) {
			return c.LogTimes(ctx, id, client.LogOptions{Attempt: attempt, Rank: rank, From: from})
		}
		w.pause = func() error { return backoff.Sleep(ctx, outlog.SampleInterval/4) }
	}
	return w
}

// seek sets the position of the next byte that is written.
func (w *logWriter) seek(attempt int, offset int64) {
	if attempt != w.attempt {
		w.none = false
		w.late = false
		w.warned = false
	}
	if attempt != w.attempt || offset != w.offset {
		w.attempt = attempt
		w.offset = offset
		w.times = nil
		w.midLine = false
	}
}

// Write implements io.Writer. Text after a carriage return also gets a time, because a progress bar
// would otherwise overwrite it.
func (w *logWriter) Write(p []byte) (int, error) {
	if w.fetch == nil {
		return w.out.Write(p)
	}
	var text bytes.Buffer
	exhausted := false
	for rest := p; len(rest) > 0; {
		n := len(rest)
		if i := bytes.IndexAny(rest, "\r\n"); i >= 0 {
			n = i + 1
		}
		if !w.midLine && rest[0] != '\r' && rest[0] != '\n' {
			for len(w.times) > 0 && w.times[0].End <= w.offset {
				w.times = w.times[1:]
			}
			if len(w.times) == 0 && !exhausted && !w.none {
				w.load()
				exhausted = len(w.times) == 0
			}
			text.WriteString(w.prefix())
		}
		text.Write(rest[:n])
		w.midLine = rest[n-1] != '\r' && rest[n-1] != '\n'
		w.offset += int64(n)
		rest = rest[n:]
	}
	if _, err := w.out.Write(text.Bytes()); err != nil {
		return 0, err
	}
	return len(p), nil
}

// prefix returns the time of the next byte, or blanks of the same width if it is unknown.
func (w *logWriter) prefix() string {
	switch {
	case w.none:
		return ""
	case len(w.times) == 0 || w.times[0].At == nil:
		return strings.Repeat(" ", len(time.Now().Format(time.RFC3339))+1)
	}
	return w.times[0].At.Local().Format(time.RFC3339) + " "
}

// load requests the times from the current offset on. Those of a running attempt are recorded up to
// a second after its output, so it waits for them.
func (w *logWriter) load() {
	for poll := 1; ; poll++ {
		got, err := w.fetch(w.attempt, w.offset)
		switch {
		case err != nil:
			w.warn("timestamps are unavailable: " + term.Plain(err.Error()))
		case !got.Recorded:
			w.none = true
			w.warn(fmt.Sprintf("attempt %d has no timestamps, because it was imported or started by an older version", w.attempt))
		case len(got.Times) == 0 && !got.Ended && !w.late && poll < timesPolls && w.pause() == nil:
			continue
		}
		w.times = got.Times
		w.late = len(got.Times) == 0
		return
	}
}

func (w *logWriter) warn(text string) {
	if !w.warned {
		w.warned = true
		_, _ = fmt.Fprintln(w.notes, "cvlab:", text) // the output matters more than this note
	}
}
