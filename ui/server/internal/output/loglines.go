package output

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"regexp"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Limits of one look through output.
const (
	lookPiece = 1 << 20
	lookTime  = 2 * time.Second // then the answer says from where to go on
	maxFound  = 10_000
)

// Lines counts the lines in each piece of an output.
func (s *Logs) Lines(w http.ResponseWriter, r *http.Request) error {
	q, _, a, err := s.logPlace(r)
	if err != nil {
		return err
	}
	from := q.from
	if from%api.LogBlock != 0 {
		return api.NewError(http.StatusBadRequest, message.New("api.offset_unaligned", "block", api.LogBlock), message.New("api.next_offset"))
	}
	out := api.LogLines{From: from, Next: from, Lines: []int{}}
	if a == nil {
		return handler.Answer(w, http.StatusOK, out)
	}
	out.Attempt = a.Number
	block, left := 0, api.LogBlock
	c, err := s.lookThrough(r.Context(), a, from, func(data []byte) bool {
		for len(data) > 0 {
			n := min(left, len(data))
			block += bytes.Count(data[:n], []byte{'\n'})
			data, left = data[n:], left-n
			if left == 0 {
				out.Lines, block, left = append(out.Lines, block), 0, api.LogBlock
			}
		}
		return true
	})
	if err != nil {
		return s.logError(r, a, err)
	}
	if left < api.LogBlock {
		if c.Next < c.Size { // an unfinished block is only told at the end, or the next answer would begin in the middle of one
			c.Next -= int64(api.LogBlock - left)
		} else {
			out.Lines = append(out.Lines, block)
		}
	}
	out.Next, out.Size, out.Ended = c.Next, c.Size, c.Ended
	return handler.Answer(w, http.StatusOK, out)
}

// sayError finds lines that say what went wrong, in the words of Python, CUDA, shells and loggers.
var sayError = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^traceback \(most recent call last\)|^\s*([\w.]*(error|exception|interrupt)\b(:|$))|\b(error|fatal|critical|panic)\b ?[:\]|]|\[(error|fatal|critical)|out of memory|segmentation fault|core dumped|command not found|no such file or directory|^killed$`)
})

// Find finds lines of an output by a text or by their kind, or the first error.
func (s *Logs) Find(w http.ResponseWriter, r *http.Request) error {
	q, _, a, err := s.logPlace(r)
	if err != nil {
		return err
	}
	from := q.from
	text, first := r.URL.Query().Get("text"), handler.Flag(r, "errors")
	out := api.LogFound{From: from, Next: from, Lines: []int{}}
	ofKind := finderOf(r.URL.Query().Get("only"), &out)
	if len(text) > api.MaxName || ofKind == nil && first == (text != "") || ofKind != nil && (first || text != "") {
		return api.NewError(http.StatusBadRequest, message.New("api.log_search_invalid", "limit", api.MaxName))
	}
	if a == nil {
		return handler.Answer(w, http.StatusOK, out)
	}
	want := bytes.ToLower([]byte(text))
	look := lineLook{found: func(line []byte) bool {
		if ofKind != nil {
			return ofKind(line)
		}
		if first {
			return sayError().Match(line)
		}
		return bytes.Contains(line, want)
	}}
	c, err := s.lookThrough(r.Context(), a, from, func(data []byte) bool {
		look.add(data)
		return !first || look.count == 0 // the first error is enough
	})
	if err != nil {
		return s.logError(r, a, err)
	}
	out.Size = c.Size
	if c.Next == c.Size {
		look.last()
	}
	out.Next, out.Newlines, out.Count, out.Lines = c.Next, look.line, look.count, api.NonNil(look.lines)
	if c.Next < c.Size {
		out.Next -= int64(len(look.rest)) // the unfinished line is looked at by the next question
	}
	return handler.Answer(w, http.StatusOK, out)
}

// lookThrough hands the output on piece by piece until its end, lookTime has passed, or more says no. The chunk it gives says
// how far it came. It stops only between pieces, each longer than LogBlock.
func (s *Logs) lookThrough(ctx context.Context, a *attemptLog, from int64, more func([]byte) bool) (runs.Chunk, error) {
	until := time.Now().Add(lookTime)
	end := runs.Chunk{Next: from}
	for {
		c, err := s.output(ctx, a, runs.Part{From: end.Next, Most: lookPiece})
		if errors.Is(err, fs.ErrNotExist) && a.Open() {
			return end, nil // it has written nothing yet
		}
		if err != nil {
			return end, err
		}
		end = runs.Chunk{Next: max(end.Next, c.Next), Size: max(c.Size, c.Next), Ended: c.Ended}
		if len(c.Data) == 0 {
			end.Size = end.Next // shorter than it was, or from is behind the end
			return end, nil
		}
		if !more(c.Data) || end.Next >= end.Size || time.Now().After(until) {
			return end, nil
		}
	}
}

// lineLook goes through output line by line, whatever pieces it comes in.
type lineLook struct {
	found func(line []byte) bool // gets it in small letters
	rest  []byte                 // of the line that is not finished
	low   []byte                 // a line in small letters
	line  int
	count int
	lines []int
}

func (l *lineLook) add(data []byte) {
	for {
		i := bytes.IndexByte(data, '\n')
		if i < 0 {
			l.keep(data)
			return
		}
		line := data[:i]
		if len(l.rest) > 0 {
			l.keep(line)
			line = l.rest
		}
		l.look(line)
		l.line++
		l.rest, data = l.rest[:0], data[i+1:]
	}
}

func (l *lineLook) keep(data []byte) {
	l.rest = append(l.rest, data...)
	if over := len(l.rest) - 2*runs.LongLine; over > 0 {
		l.rest = append(l.rest[:0], l.rest[over+runs.LongLine:]...)
	}
}

// last looks at what stands after the last newline.
func (l *lineLook) last() { l.look(l.rest) }

func (l *lineLook) look(line []byte) {
	if !l.found(l.small(runs.ShownLine(line))) {
		return
	}
	if l.count++; len(l.lines) < maxFound {
		l.lines = append(l.lines, l.line)
	}
}

// small gives a line in small letters, without taking memory for one of plain ASCII.
func (l *lineLook) small(line []byte) []byte {
	l.low = l.low[:0]
	for _, c := range line {
		switch {
		case c >= utf8.RuneSelf:
			return bytes.ToLower(line)
		case 'A' <= c && c <= 'Z':
			c += 'a' - 'A'
		}
		l.low = append(l.low, c)
	}
	return l.low
}
