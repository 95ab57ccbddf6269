package runaccess

import (
	"cmp"
	"errors"
	"io"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/credential"
)

// maskedFile is the content of a file with secrets replaced by asterisks.
type maskedFile struct {
	from    runs.Content
	size    int64
	mask    credential.Mask
	growing bool // the file may end in the middle of a secret

	offset int64  // of the next Read
	ahead  []byte // masked bytes starting at offset
}

// readAhead is the number of bytes that Read fetches at a time, since the file may be on another
// machine.
const readAhead = 1 << 20

var errOffset = errors.New("invalid offset")

// ReadAt implements io.ReaderAt.
func (m *maskedFile) ReadAt(p []byte, at int64) (int, error) {
	if at < 0 {
		return 0, errOffset
	}
	data, err := m.read(at, int64(len(p)))
	n := copy(p, data)
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// Read implements io.Reader.
func (m *maskedFile) Read(p []byte) (n int, err error) {
	if len(m.ahead) == 0 {
		if m.ahead, err = m.read(m.offset, readAhead); err != nil {
			return 0, err
		}
	}
	n = copy(p, m.ahead)
	m.offset += int64(n)
	m.ahead = m.ahead[n:]
	return n, nil
}

// Seek implements io.Seeker.
func (m *maskedFile) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += m.offset
	case io.SeekEnd:
		offset += m.size
	}
	if offset < 0 {
		return 0, errOffset
	}
	m.offset = offset
	m.ahead = nil
	return offset, nil
}

// Close implements io.Closer.
func (m *maskedFile) Close() error { return m.from.Close() }

// read returns up to n masked bytes. It masks them with enough context to find any secret in them.
func (m *maskedFile) read(at, n int64) ([]byte, error) {
	if at >= m.size {
		return nil, io.EOF
	}
	end := min(m.size, at+n)
	reach := int64(m.mask.Reach())
	from := max(0, at-reach)
	text := make([]byte, min(m.size, end+reach)-from)
	if err := readAt(m.from, text, from); err != nil {
		return nil, err
	}
	if m.growing {
		m.mask.InPlace(text)
	} else {
		m.mask.InPlaceFinal(text)
	}
	return text[at-from : end-from], nil
}

// readAt fills p. An early EOF means that the file has shrunk since it was opened.
func readAt(r io.ReaderAt, p []byte, at int64) error {
	if len(p) == 0 {
		return nil
	}
	n, err := r.ReadAt(p, at)
	switch {
	case n == len(p):
		return nil
	case errors.Is(err, io.EOF):
		return runs.ErrChanged
	}
	return cmp.Or(err, io.ErrUnexpectedEOF)
}
