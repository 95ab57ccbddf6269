package printed

import "bytes"

// lineBuffer splits output into the versions of its lines, which a progress bar separates by CR.
type lineBuffer struct {
	rest  []byte // current version of the line
	skips bool   // too long: skip until the next CR or LF
	long  int    // number of skipped versions
}

// split consumes data, and calls onCR or onLF when b.rest is complete. A version of more than limit
// bytes is left empty.
func (b *lineBuffer) split(data []byte, limit int, onCR, onLF func()) {
	for len(data) > 0 {
		end := bytes.IndexAny(data, "\r\n")
		if end < 0 {
			b.keep(data, limit)
			return
		}
		b.keep(data[:end], limit)
		if data[end] == '\n' {
			onLF()
		} else {
			onCR()
		}
		b.rest = b.rest[:0]
		b.skips = false
		data = data[end+1:]
	}
}

func (b *lineBuffer) keep(data []byte, limit int) {
	if !b.skips && len(b.rest)+len(data) > limit {
		b.rest = b.rest[:0]
		b.skips = true
		b.long++
	}
	if !b.skips {
		b.rest = append(b.rest, data...)
	}
}
