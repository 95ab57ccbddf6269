package output

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/outlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// liveLogs is one reader that follows the output of an experiment.
type liveLogs struct {
	s   *Logs
	r   *http.Request
	out *handler.Stream
	id  uint64
	// only is set when one attempt was asked for; the stream then ends with it.
	only    bool
	rank    int         // of the machine whose output it is
	file    string      // as in logQuery
	attempt int         // being read; 0 before the first
	from    int64       // next byte of it
	gap     *outlog.Gap // to which from refers; nil before the first read
	checked time.Time
	waits   string // why it waits, as told last
}

// followLogs tells output as it is written, goes on with the next attempt when there is one, and ends with an "end" event.
func (s *Logs) followLogs(w http.ResponseWriter, r *http.Request, id uint64, q logQuery) error {
	l := &liveLogs{s: s, r: r, id: id, only: q.attempt > 0, rank: q.rank, file: q.file, attempt: q.attempt, from: q.from, checked: time.Now()}
	e := s.View(r).Experiment(id)
	if l.attempt == 0 {
		l.attempt = e.Attempts
	}
	if err := l.resume(r.Header.Get("Last-Event-ID"), q); err != nil {
		return err
	}
	var err error
	if l.out, err = handler.OpenStream(w); err != nil {
		return nil
	}
	if err := l.run(r.Context()); err != nil {
		s.Log.DebugContext(r.Context(), "log stream ended", "experiment", id, "error", err)
	}
	return nil
}

// resume finds the place to begin at: after what the reader has, or at the last lines.
func (l *liveLogs) resume(last string, q logQuery) error {
	if last != "" {
		number, offset, ok := parseLogID(last)
		if !ok {
			return handler.BadEventID()
		}
		l.attempt, l.from = number, offset
		return nil
	}
	a := l.current()
	if a != nil && l.file != "" {
		// A file may be denied for its content, which a stream could not report.
		if _, _, err := l.s.logSize(l.r.Context(), a); errors.Is(err, runaccess.ErrDenied) {
			return Refusal(err)
		}
	}
	if q.tail == 0 || a == nil {
		return nil
	}
	size, _, err := l.s.logSize(l.r.Context(), a)
	if err == nil {
		l.from, err = l.s.tailStart(l.r.Context(), a, size, q.tail)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return l.s.logError(l.r, a, err)
	}
	return nil
}

func (l *liveLogs) current() *attemptLog {
	view := l.s.View(l.r)
	e := view.Experiment(l.id)
	if e == nil || l.attempt == 0 {
		return nil
	}
	return logOf(attemptOf(view, e, l.attempt), l.rank, l.file)
}

// logID is where a reader of live output is, for Last-Event-ID: attempt and offset.
func logID(attempt int, offset int64) string {
	return strconv.Itoa(attempt) + ":" + strconv.FormatInt(offset, 10)
}

func parseLogID(text string) (attempt int, offset int64, ok bool) {
	a, o, found := strings.Cut(text, ":")
	attempt, err1 := strconv.Atoi(a)
	offset, err2 := strconv.ParseInt(o, 10, 64)
	return attempt, offset, found && err1 == nil && err2 == nil && attempt >= 0 && offset >= 0
}

func (l *liveLogs) run(ctx context.Context) error {
	for {
		if l.attempt > 0 {
			if err := l.readAttempt(ctx); err != nil {
				return err
			}
		}
		ended, err := l.awaitNext(ctx)
		if ended || err != nil {
			return err
		}
	}
}

// readAttempt tells the output of the current attempt until that can grow no more.
func (l *liveLogs) readAttempt(ctx context.Context) error {
	misses, waited := 0, 0
	for {
		if err := l.check(); err != nil {
			return err
		}
		a := l.current()
		if a == nil {
			return nil
		}
		c, err := l.s.output(ctx, a, runs.Part{From: l.from, Most: logPiece, Wait: true})
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, runaccess.ErrDenied):
			return err
		case err != nil && a.Open():
			// Not started yet, or its node is away: it may come back for hours.
			if err := l.pause(ctx, followPause/4); err != nil {
				return err
			}
			continue
		case errors.Is(err, runs.ErrLost):
			return l.note(message.Within(err))
		case err != nil:
			if misses++; misses < 3 && !errors.Is(err, fs.ErrNotExist) {
				if err := l.pause(ctx, followPause); err != nil {
					return err
				}
				continue
			}
			return l.note(message.New("api.output_rest_unavailable", "attempt", a.Number))
		}
		misses = 0
		if l.relocate(c) {
			continue
		}
		if len(c.Data) > 0 {
			if err := l.tell(a.Number, c); err != nil {
				return err
			}
		}
		switch {
		case l.file != "" && l.from > c.Size:
			l.from = 0
			err = l.note(message.New("api.log_truncated", "file", l.file))
		case c.Ended && l.from >= c.Size && c.Incomplete:
			if waited++; waited == 5 {
				return l.note(message.New("api.output_end_missing", "attempt", a.Number))
			}
			err = l.pause(ctx, followPause)
		case c.Ended && l.from >= c.Size:
			return nil
		case !a.Open() && len(c.Data) == 0:
			return nil // it has ended, and nothing more came
		case l.file != "" && l.from == c.Size: // reading a file does not wait
			err = l.pause(ctx, followPause/4)
		case len(c.Data) < logPiece/8:
			// A chatty program becomes forty events a second, not one per line.
			err = l.pause(ctx, followPause/40)
		}
		if err != nil {
			return err
		}
	}
}

// relocate moves the reader if the output was truncated since its last read, and reports whether
// it did. A reader whose position is lost continues at the note that marks the truncation.
func (l *liveLogs) relocate(c runs.Chunk) bool {
	from := l.from
	switch {
	case l.gap != nil && c.Gap.To <= l.gap.To: // a copy does not know its gap
		return false
	case l.gap != nil:
		l.from = c.Gap.Moved(*l.gap, from)
	case c.Gap.To > 0 && from > c.Size:
		l.from = c.Gap.At
	}
	l.gap = &c.Gap
	return l.from != from
}

// tell sends a piece of output. Text is not cut within a character, unless that is all there is.
func (l *liveLogs) tell(attempt int, c runs.Chunk) error {
	if _, err := handler.Readable(l.s.View(l.r), l.id); err != nil { // the piece may have been long in coming
		return err
	}
	data := c.Data
	if !c.Ended || c.Next < c.Size {
		if whole := wholeRunes(data); whole > 0 {
			data = data[:whole]
		}
	}
	e := api.LogEvent{Attempt: attempt, From: c.From, Next: c.From + int64(len(data)), Data: string(data)}
	if !utf8.Valid(data) {
		e.Data, e.Bytes = strings.ToValidUTF8(e.Data, "\uFFFD"), data
	}
	l.from, l.waits = e.Next, ""
	return l.out.Send(logID(attempt, e.Next), "log", e)
}

// wholeRunes gives the length without an unfinished character at the end.
func wholeRunes(data []byte) int {
	for back := 1; back < utf8.UTFMax && back <= len(data); back++ {
		b := data[len(data)-back]
		if utf8.RuneStart(b) {
			if !utf8.FullRune(data[len(data)-back:]) {
				return len(data) - back
			}
			break
		}
	}
	return len(data)
}

// awaitNext waits until there is another attempt to read, or tells the end.
func (l *liveLogs) awaitNext(ctx context.Context) (ended bool, err error) {
	state := l.s.Cluster.State()
	for {
		changed := state.Changed()
		view := l.s.View(l.r)
		e := view.Experiment(l.id)
		a := attemptOf(view, e, l.attempt)
		switch {
		case l.only && a != nil && !a.Open():
			return true, l.end(view, e, a)
		case !l.only && e.Attempts > l.attempt:
			return false, l.begin(view, e)
		case !l.only && e.Status.Ended():
			return true, l.end(view, e, a)
		}
		if err := l.waiting(ctx, e); err != nil {
			return false, err
		}
		select {
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case <-changed:
		case <-time.After(followPause):
		}
		if err := l.check(); err != nil {
			return false, err
		}
	}
}

func (l *liveLogs) begin(view fsm.View, e *fsm.Experiment) error {
	first := l.attempt == 0
	l.attempt, l.from, l.gap, l.waits = l.attempt+1, 0, nil, ""
	a := partOf(attemptOf(view, e, l.attempt), l.rank)
	if first || a == nil {
		return nil
	}
	node := present.New(view).NodeName(a.Node)
	if refusal := view.Refusal(a); refusal != nil && refusal.Resumed == nil {
		why := message.New("resume.clean_refused", "attempt", refusal.Number)
		return l.note(message.New("resume.starting_over", "attempt", l.attempt, "node", node, "why", why))
	}
	return l.note(message.New("api.attempt_begins", "attempt", l.attempt, "node", node))
}

// waiting tells once why it waits.
func (l *liveLogs) waiting(ctx context.Context, e *fsm.Experiment) error {
	if e.Status != fsm.Pending && e.Status != fsm.Held {
		return nil
	}
	shown := []api.Experiment{present.New(l.s.View(l.r)).Experiment(e)}
	if shown[0].Paused != nil {
		return l.paused(ctx, shown)
	}
	l.s.live.FillReasons(ctx, l.s.View(l.r), shown)
	stage := shown[0].WaitStage()
	if stage == l.waits {
		return nil
	}
	l.waits = stage
	why := shown[0].Codes.Of("reason", shown[0].Reason)
	if c := shown[0].Conditions.Requeue(); c.Type != "" {
		why = message.All([]message.Message{c.Codes.Of("message", c.Message), why})
	}
	return l.note(why)
}

// paused reports that the only experiment in shown is paused, and again once it is known when it
// continues.
func (l *liveLogs) paused(ctx context.Context, shown []api.Experiment) error {
	x := &shown[0]
	const withTime = "paused, with a time"
	if l.waits == withTime {
		return nil
	}
	l.s.live.FillTimes(ctx, l.s.View(l.r), shown)
	why, stage := x.Paused.Codes.Of("reason", x.Paused.Reason), x.Paused.Reason
	if start := x.ExpectedStart; start.Known() {
		in := max(time.Minute, time.Duration(start.Seconds*float64(time.Second)).Round(time.Minute))
		why, stage = message.New("api.paused_until", "reason", why, "duration", api.DurationText(in)), withTime
	}
	if stage == l.waits {
		return nil
	}
	l.waits = stage
	return l.note(why)
}

func (l *liveLogs) note(m message.Message) error {
	e := api.NoteEvent{Attempt: l.attempt}
	e.Sentence = e.Codes.Say("sentence", m)
	return l.out.Send(logID(l.attempt, l.from), "note", e)
}

func (l *liveLogs) end(view fsm.View, e *fsm.Experiment, a *fsm.Attempt) error {
	presenter := present.New(view)
	f := api.FinalStatus{Status: e.Status, ExitCode: e.ExitCode, Class: e.Class, Experiment: presenter.Experiment(e)}
	why := e.Message
	if why.IsZero() {
		why = present.StatusMessage(e.Status)
	}
	if a != nil {
		why = presenter.Outcome(a)
		if l.only {
			f.ExitCode, f.Class = a.ExitCode, a.Class
		}
	}
	f.Sentence = f.Codes.Say("sentence", why)
	return l.out.Send("", "end", f)
}

// pause waits a little, with the look that every wait needs.
func (l *liveLogs) pause(ctx context.Context, d time.Duration) error {
	if err := l.check(); err != nil {
		return err
	}
	return backoff.Sleep(ctx, d)
}

// check keeps the connection alive and ends it when its token was revoked or the run was hidden from its reader.
func (l *liveLogs) check() error {
	if time.Since(l.checked) >= handler.RecheckTime {
		l.checked = time.Now()
		if !l.s.StillSignedIn(l.r) {
			return handler.ErrSignedOut
		}
		if _, err := handler.Readable(l.s.View(l.r), l.id); err != nil {
			return err
		}
	}
	return l.out.KeepAlive()
}
