package formats

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// lines cuts what comes in pieces into whole lines. A line without its end waits for the rest; one
// that grows past maxLine is dropped whole.
type lines struct {
	rest     []byte
	skipping bool
	dropped  int // lines that were too long
}

// feed calls each for every line that data completes, without its end.
func (l *lines) feed(data []byte, each func(line []byte)) {
	for len(data) > 0 {
		i := bytes.IndexByte(data, '\n')
		if i < 0 {
			l.keep(data)
			return
		}
		line := data[:i]
		data = data[i+1:]
		switch {
		case l.skipping:
			l.skipping = false
			continue
		case len(l.rest) > 0:
			line = append(l.rest, line...)
			l.rest = l.rest[:0]
		}
		if len(line) > MaxLine {
			l.dropped++
			continue
		}
		each(bytes.TrimSuffix(line, []byte("\r")))
	}
}

// flush calls each for a last line without an end: nothing more will come.
func (l *lines) flush(each func(line []byte)) {
	if len(l.rest) > 0 {
		each(bytes.TrimSuffix(l.rest, []byte("\r")))
	}
	l.rest = nil
	l.skipping = false
}

func (l *lines) keep(data []byte) {
	if l.skipping {
		return
	}
	if len(l.rest)+len(data) > MaxLine {
		l.rest = nil
		l.skipping = true
		l.dropped++
		return
	}
	l.rest = append(l.rest, data...)
}

// textLines splits a text file into lines, and converts UTF-16 with a byte order mark to UTF-8.
// Invalid bytes are kept, for Legible to escape.
type textLines struct {
	lines   lines
	decoder *transform.Writer // writes to the textLines itself
	each    func(line []byte)
	n       int // lines so far
}

func (t *textLines) feed(data []byte, each func(line []byte)) {
	if t.decoder == nil {
		t.decoder = transform.NewWriter(t, unicode.BOMOverride(transform.Nop))
	}
	t.each = each
	_, _ = t.decoder.Write(data) // neither the decoder nor Write fails
}

func (t *textLines) flush(each func(line []byte)) {
	t.feed(nil, each)
	_ = t.decoder.Close() // as in feed
	t.lines.flush(t.line)
}

// Write takes decoded text.
func (t *textLines) Write(text []byte) (int, error) {
	t.lines.feed(text, t.line)
	return len(text), nil
}

// line gives a line on. Where only carriage returns end the lines, it is several.
func (t *textLines) line(line []byte) {
	for one := range bytes.SplitSeq(line, []byte("\r")) {
		t.n++
		t.each(bytes.TrimPrefix(one, []byte("\ufeff"))) // files that were joined have a mark in their middle
	}
}

// Legible returns text as valid UTF-8. Each invalid byte becomes an escape such as %E9, so that
// different names stay different.
func Legible(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}
	var out []byte
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if r == utf8.RuneError && size == 1 {
			out = fmt.Appendf(out, "%%%02X", text[0])
		} else {
			out = append(out, text[:size]...)
		}
		text = text[size:]
	}
	return out
}
