package trees

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// stamp is the state of a file when it was hashed. The zero stamp matches no file.
type stamp [24]byte

func stampOf(st *unix.Stat_t) (s stamp) {
	binary.LittleEndian.PutUint64(s[0:], st.Ino)
	binary.LittleEndian.PutUint64(s[8:], uint64(st.Ctim.Nano()))
	binary.LittleEndian.PutUint64(s[16:], uint64(st.Mtim.Nano()))
	return s
}

// sameContent reports whether two stamps differ at most in ctime, which a new hard link changes.
func (s stamp) sameContent(o stamp) bool {
	return [8]byte(s[:8]) == [8]byte(o[:8]) && [8]byte(s[16:]) == [8]byte(o[16:])
}

// settled reports whether a write after now would change the file's stamp. A write in the same
// clock tick as the previous one does not.
func settled(st *unix.Stat_t, now time.Time) bool {
	tick := 25 * time.Millisecond
	if st.Ctim.Nsec == 0 {
		tick = 2 * time.Second
	}
	return st.Ctim.Nano() < now.Add(-tick).UnixNano()
}

// statCache is the last scan of a directory: its manifest, a stamp for each entry, and a trailer
// with the ID, the length of the manifest and a checksum. It is never synced.
type statCache struct {
	file   *os.File
	id     ID
	stamps int64 // the offset of the first stamp
	size   int64 // without the checksum
	sum    uint32
}

const (
	trailerSize = digestSize + 8 + 4
	// statCacheLife is how long an unused stat cache is kept.
	statCacheLife = 90 * 24 * time.Hour
)

func (c *Cache) statCachePath(dir string, h *Header) string {
	return filepath.Join(c.dir, scansDir, store.Sum(append(h.encode(), dir...)).String())
}

// openStatCache returns nil if there is no usable cache.
func openStatCache(path string) *statCache {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	var t [trailerSize]byte
	info, err := f.Stat()
	if err == nil {
		_, err = f.ReadAt(t[:], info.Size()-int64(len(t)))
	}
	if err != nil {
		f.Close()
		return nil
	}
	return &statCache{
		file: f, id: ID(t[:]), size: info.Size() - 4,
		stamps: int64(binary.LittleEndian.Uint64(t[digestSize:])), sum: binary.LittleEndian.Uint32(t[digestSize+8:]),
	}
}

func (s *statCache) close() {
	if s != nil {
		s.file.Close()
	}
}

func (s *statCache) entries() int64 {
	return (s.size + 4 - int64(trailerSize) - s.stamps) / int64(len(stamp{}))
}

// of returns a function that looks up the stamps of consecutive parts. It returns the zero stamp
// for a file that is not known.
func (s *statCache) of(parts []part) func(*part) stamp {
	const size = int64(len(stamp{}))
	unknown := func(*part) stamp { return stamp{} }
	if s == nil || len(parts) == 0 {
		return unknown
	}
	first := parts[0].file.index
	stamps := make([]byte, (parts[len(parts)-1].file.index-first+1)*size)
	if _, err := s.file.ReadAt(stamps, s.stamps+first*size); err != nil {
		return unknown
	}
	return func(p *part) stamp { return stamp(stamps[(p.file.index-first)*size:]) }
}

// writeStatCache combines a manifest and its stamps in the file at path.
func (c *Cache) writeStatCache(path string, id ID, manifest, stamps *os.File) error {
	f, err := c.tempFile()
	if err != nil {
		return err
	}
	defer discard(f)
	sum := crc32.NewIEEE()
	w := io.MultiWriter(f, sum)
	length, err := io.Copy(w, whole(manifest))
	if err != nil {
		return err
	}
	_, stampsErr := io.Copy(w, whole(stamps))
	_, trailerErr := w.Write(binary.LittleEndian.AppendUint64(id[:], uint64(length)))
	_, sumErr := f.Write(binary.LittleEndian.AppendUint32(nil, sum.Sum32()))
	if err := errors.Join(stampsErr, trailerErr, sumErr); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// recall looks up files in a stat cache, in the order of a walk. The zero value knows no file.
type recall struct {
	entries *decoder
	stamps  *decoder // only a buffered reader
	entry   entry
	stamp   stamp
}

func (s *statCache) recall() *recall {
	if s == nil {
		return new(recall)
	}
	sum := crc32.NewIEEE()
	if _, err := io.Copy(sum, io.NewSectionReader(s.file, 0, s.size)); err != nil || sum.Sum32() != s.sum {
		return new(recall)
	}
	entries, _, err := newDecoder(whole(s.file))
	if err != nil {
		return new(recall)
	}
	return &recall{entries: entries, stamps: decoderAt(s.file, position{offset: s.stamps})}
}

// fill sets the digests of e and returns true if the file has not changed since it was hashed.
func (r *recall) fill(e *entry, now stamp) bool {
	for r.entries != nil && comparePaths(r.entry.path, e.path) < 0 {
		more := r.entries.next(&r.entry)
		r.stamp = stamp(r.stamps.bytes(len(r.stamp)))
		if !more || r.stamps.err != nil {
			*r = recall{}
		}
	}
	if r.entry.path != e.path || r.stamp != now || r.entry.size != e.size {
		return false
	}
	e.digest = r.entry.digest
	e.blocks = r.entry.blocks
	e.holes = r.entry.holes
	return true
}
