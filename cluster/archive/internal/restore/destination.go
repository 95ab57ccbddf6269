package restore

import (
	"bytes"
	"os"
)

// destination is a file that is being restored. It leaves holes for zeros, so that a sparse file,
// such as an LMDB database, does not fill the disk. Its errors wrap ErrWrite.
type destination struct{ *os.File }

// reset removes what another source has written, which the holes would otherwise keep.
func (d destination) reset() error {
	info, err := d.Stat()
	if err == nil && info.Size() > 0 { // ext4 flushes a truncated file when it is closed
		err = d.Truncate(0)
	}
	return writeError(err)
}

// WriteAt implements io.WriterAt. The file gets its final size from Truncate.
func (d destination) WriteAt(p []byte, at int64) (int, error) {
	if len(p) == 0 || (p[0] == 0 && bytes.Equal(p[1:], p[:len(p)-1])) {
		return len(p), nil
	}
	n, err := d.File.WriteAt(p, at)
	return n, writeError(err)
}
