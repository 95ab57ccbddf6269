package outlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sort"
	"time"
)

// A times file records when an output grew. It has a header with the output's gap, because a copy
// of the output does not know its gap, and then one fixed-size Mark after another, in order.
// Numbers are little-endian.
const (
	timesMagic = "cvtimes1"
	// TimesHeaderSize is the size of the header, and so the offset of the first mark.
	TimesHeaderSize = 32
	markSize        = 16
)

// Mark states that the bytes between the previous mark and offset End were written at time At, or
// within the sampling interval before it. At is zero if their time is unknown.
type Mark struct {
	End int64
	At  time.Time
}

// TimesHeader returns the header of the times file for an output with the given gap.
func TimesHeader(g Gap) []byte {
	return appendNumbers([]byte(timesMagic), g.At, g.Resume, g.To)
}

// Encode returns the mark as it is stored. End must be an offset in the file, including its hole.
func (m Mark) Encode() []byte {
	if m.At.IsZero() {
		return appendNumbers(nil, m.End, 0)
	}
	return appendNumbers(nil, m.End, m.At.UnixMilli())
}

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, uint64(n))
	}
	return b
}

func numberAt(b []byte, offset int) int64 { return int64(binary.LittleEndian.Uint64(b[offset:])) }

// ErrNoTimes is returned for a file that does not start with the header of a times file.
var ErrNoTimes = errors.New("the output has no timestamps")

// ReadTimes returns up to limit marks of a times file, starting with the one that covers offset
// from. All offsets refer to the visible output. gap is the output's current gap, or zero to use
// the one that the file recorded last.
func ReadTimes(file io.ReaderAt, size int64, gap Gap, from int64, limit int) ([]Mark, error) {
	if size < TimesHeaderSize {
		return nil, ErrNoTimes
	}
	var failed error
	read := func(offset int64, n int) []byte {
		b := make([]byte, n)
		if failed == nil && n > 0 {
			if got, err := file.ReadAt(b, offset); got < n {
				failed = fmt.Errorf("read timestamps: %w", err)
			}
		}
		return b
	}
	header := read(0, TimesHeaderSize)
	if failed == nil && string(header[:len(timesMagic)]) != timesMagic {
		return nil, ErrNoTimes
	}
	if gap == (Gap{}) {
		gap = gapIn(header)
	}
	offsetOf := func(i int) int64 { return TimesHeaderSize + int64(i)*markSize }
	count := int((size - TimesHeaderSize) / markSize)
	first := sort.Search(count, func(i int) bool { return gap.Visible(numberAt(read(offsetOf(i), markSize), 0)) > from })
	data := read(offsetOf(first), min(limit, count-first)*markSize)
	if failed != nil {
		return nil, failed
	}
	var marks []Mark
	for ; len(data) > 0; data = data[markSize:] {
		m := Mark{End: gap.Visible(numberAt(data, 0))}
		if m.End <= from { // dropped with the gap, or damaged
			continue
		}
		if millis := numberAt(data, 8); millis > 0 && millis < lastMillis {
			m.At = time.UnixMilli(millis).UTC()
		}
		marks = append(marks, m)
		from = m.End
	}
	return marks, nil
}

func gapIn(header []byte) Gap {
	return Gap{At: numberAt(header, 8), Resume: numberAt(header, 16), To: numberAt(header, 24)}
}

// RecordedGap returns the gap that a times file has recorded last, or zero.
func RecordedGap(file io.ReaderAt) Gap {
	header := make([]byte, TimesHeaderSize)
	_, _ = file.ReadAt(header, 0) // the rest stays zero
	return gapIn(header)
}

// lastMillis is the start of the year 10000, which RFC 3339 cannot express.
const lastMillis = 253402300800_000

// Visible converts an offset in the file to one in the visible output. Offsets in the hole lead to
// the end of the note.
func (g Gap) Visible(offset int64) int64 {
	if g == (Gap{}) || offset <= g.At {
		return offset
	}
	return max(offset-g.To, 0) + g.Resume
}
