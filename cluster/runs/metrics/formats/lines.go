package formats

import (
	"bytes"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/korean"
	utf16 "golang.org/x/text/encoding/unicode"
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

// textLines gives the lines of a text file as UTF-8, in which encoding it may have been saved: its
// first bytes tell UTF-16, with a byte-order mark or without; a line that is no UTF-8 is of an
// older code page.
type textLines struct {
	lines lines
	start []byte // the first bytes, until there are enough to tell
	known bool
	wide  transform.Transformer // of UTF-16, else nil
	rest  []byte                // of UTF-16: half a character
	n     int                   // lines so far
}

// startBytes are enough to tell UTF-16 without a byte-order mark.
const startBytes = 4

func (t *textLines) feed(data []byte, each func(line []byte)) {
	if !t.known {
		t.start = append(t.start, data...)
		if len(t.start) < startBytes {
			return
		}
		data = t.begin()
	}
	t.lines.feed(t.narrow(data, false), func(line []byte) { t.line(line, each) })
}

func (t *textLines) flush(each func(line []byte)) {
	if !t.known {
		t.lines.feed(t.narrow(t.begin(), false), func(line []byte) { t.line(line, each) })
	}
	t.lines.feed(t.narrow(nil, true), func(line []byte) { t.line(line, each) })
	t.lines.flush(func(line []byte) { t.line(line, each) })
}

// begin looks at the first bytes and gives them back, without a mark.
func (t *textLines) begin() []byte {
	data := t.start
	t.known = true
	t.start = nil
	order := func(e utf16.Endianness) { t.wide = utf16.UTF16(e, utf16.IgnoreBOM).NewDecoder() }
	switch {
	case bytes.HasPrefix(data, []byte("\xef\xbb\xbf")):
		return data[3:]
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		order(utf16.LittleEndian)
		return data[2:]
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		order(utf16.BigEndian)
		return data[2:]
	case len(data) >= startBytes && data[0] != 0 && data[1] == 0 && data[2] != 0 && data[3] == 0:
		order(utf16.LittleEndian)
	case len(data) >= startBytes && data[0] == 0 && data[1] != 0 && data[2] == 0 && data[3] != 0:
		order(utf16.BigEndian)
	}
	return data
}

// narrow turns UTF-16 into UTF-8, and leaves anything else as it is.
func (t *textLines) narrow(data []byte, end bool) []byte {
	if t.wide == nil {
		return data
	}
	in := append(t.rest, data...)
	out := make([]byte, 3*len(in)+utf8.UTFMax) // two bytes become three at most
	wrote, read, _ := t.wide.Transform(out, in, end)
	t.rest = append([]byte(nil), in[read:]...)
	return out[:wrote]
}

// line gives a line on. Where only carriage returns end the lines, it is several.
func (t *textLines) line(line []byte, each func(line []byte)) {
	for more := true; more; {
		var one []byte
		one, line, more = bytes.Cut(line, []byte("\r"))
		t.n++
		each(bytes.TrimPrefix(one, []byte("\ufeff"))) // files that were joined have a mark in their middle
	}
}

// Legible gives text as UTF-8: what is none is Korean (CP949) if that makes only Hangul of it, else
// Western (Windows-1252).
func Legible(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}
	if out, err := korean.EUCKR.NewDecoder().Bytes(text); err == nil && !bytes.ContainsFunc(out, func(r rune) bool {
		return r == utf8.RuneError || (r > unicode.MaxLatin1 && !unicode.Is(unicode.Hangul, r))
	}) {
		return out
	}
	if out, err := charmap.Windows1252.NewDecoder().Bytes(text); err == nil {
		return out
	}
	return bytes.ToValidUTF8(text, []byte("\ufffd"))
}
