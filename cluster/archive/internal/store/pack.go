package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// A pack is a file of records and, once it is full, a table of them:
//
//	record  digest [32] · size of the content u32 · size as stored u32 · form u32 · CRC-32C of the 44 bytes before · stored bytes
//	table   digest [32] · place of the record u32 · size as stored u32 …
//	end     number of records u32 · CRC-32C of the table u32 · "cvlabpk1"
//
// Numbers are little endian. A pack without a table was being written when its node died: it is read to the last whole record.
const (
	packLimit  = 64 << 20
	headSize   = 48
	rowSize    = 40
	endSize    = 16
	packMagic  = "cvlabpk1"
	formPlain  = 0
	formZstd   = 1
	packSuffix = ".pack"
)

// Chunk is a piece of content as it is stored and sent.
type Chunk struct {
	Digest Digest // of the content
	Size   int    // of the content in bytes, at most MaxChunk or, for a list of chunks, MaxList
	Zstd   bool   // Stored is compressed
	Stored []byte
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

// putHead writes a record's head into its first 48 bytes.
func putHead(head []byte, c Chunk) {
	copy(head, c.Digest[:])
	binary.LittleEndian.PutUint32(head[32:], uint32(c.Size))
	binary.LittleEndian.PutUint32(head[36:], uint32(len(c.Stored)))
	form := uint32(formPlain)
	if c.Zstd {
		form = formZstd
	}
	binary.LittleEndian.PutUint32(head[40:], form)
	binary.LittleEndian.PutUint32(head[44:], crc32.Checksum(head[:44], castagnoli()))
}

// readHead gives a chunk without its bytes, and how many there are.
func readHead(head []byte) (c Chunk, stored int, err error) {
	size, n, form := binary.LittleEndian.Uint32(head[32:]), binary.LittleEndian.Uint32(head[36:]), binary.LittleEndian.Uint32(head[40:])
	if binary.LittleEndian.Uint32(head[44:]) != crc32.Checksum(head[:44], castagnoli()) || size > MaxList || n > size || form > formZstd {
		return c, 0, fmt.Errorf("read a record: %w", ErrDamaged)
	}
	copy(c.Digest[:], head)
	c.Size, c.Zstd = int(size), form == formZstd
	return c, int(n), nil
}

// place is where a record begins.
type place struct {
	pack   uint32
	offset uint32
}

// row is a line of a pack's table.
type row struct {
	digest Digest
	offset uint32
	stored uint32
}

func packName(dir string, number uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%08x%s", number, packSuffix))
}

func parsePackName(name string) (uint32, bool) {
	text, ok := strings.CutSuffix(name, packSuffix)
	n, err := strconv.ParseUint(text, 16, 32)
	return uint32(n), ok && err == nil && len(text) == 8
}

// packWriter is the pack that is being filled.
type packWriter struct {
	number uint32
	file   *os.File
	size   int64
	rows   []row

	syncing sync.Mutex // after Store.mu
	durable int64      // bytes that are synced
	failed  error      // of a sync; it is never repeated
}

func newPack(dir string, number uint32) (*packWriter, error) {
	f, err := os.OpenFile(packName(dir, number), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("create a pack: %w", err)
	}
	if err := atomicfile.SyncDir(dir); err != nil {
		return nil, errors.Join(fmt.Errorf("create a pack: %w", err), f.Close(), os.Remove(f.Name()))
	}
	return &packWriter{number: number, file: f}, nil
}

// add appends records in one write; what was cut off by an error is written over by the next.
func (p *packWriter) add(chunks []Chunk) error {
	heads := make([]byte, headSize*len(chunks))
	pieces := make([][]byte, 0, 2*len(chunks))
	total := int64(0)
	for i, c := range chunks {
		head := heads[i*headSize:][:headSize]
		putHead(head, c)
		pieces = append(pieces, head, c.Stored)
		total += headSize + int64(len(c.Stored))
	}
	if err := writeAll(p.file, pieces, p.size); err != nil {
		return fmt.Errorf("write to a pack: %w", err)
	}
	for _, c := range chunks {
		p.rows = append(p.rows, row{c.Digest, uint32(p.size), uint32(len(c.Stored))})
		p.size += headSize + int64(len(c.Stored))
	}
	return nil
}

// writeAll writes pieces behind each other from a place on. The kernel takes 1024 at once.
func writeAll(f *os.File, pieces [][]byte, at int64) error {
	for len(pieces) > 0 {
		n, err := unix.Pwritev(int(f.Fd()), pieces[:min(len(pieces), 1024)], at)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return err
		}
		if n == 0 && len(pieces[0]) > 0 {
			return io.ErrShortWrite
		}
		for at += int64(n); len(pieces) > 0 && n >= len(pieces[0]); pieces = pieces[1:] {
			n -= len(pieces[0])
		}
		if n > 0 {
			pieces[0] = pieces[0][n:]
		}
	}
	return nil
}

// seal writes the table and makes the pack durable.
func (p *packWriter) seal() error {
	table := encodeTable(p.rows)
	end := p.size + int64(len(table))
	_, err := p.file.WriteAt(table, p.size)
	if err == nil {
		err = p.file.Truncate(end)
	}
	if err == nil {
		err = p.syncTo(end)
	}
	if err != nil {
		return fmt.Errorf("finish a pack: %w", err)
	}
	return nil
}

// syncTo makes the first size bytes durable. Calls take turns, because the kernel reports a failure
// to only one of them.
func (p *packWriter) syncTo(size int64) error {
	p.syncing.Lock()
	defer p.syncing.Unlock()
	if p.failed == nil && size > p.durable {
		if p.failed = p.file.Sync(); p.failed == nil {
			p.durable = size
		}
		uncache(p.file) // what lies here is seldom read soon: leave the memory to the jobs
	}
	return p.failed
}

// state returns how many bytes are durable, and the error of a sync that has failed.
func (p *packWriter) state() (durable int64, failed error) {
	p.syncing.Lock()
	defer p.syncing.Unlock()
	return p.durable, p.failed
}

// syncPack makes a pack durable that another process has written. After a failure, reads return
// what is really on the disk.
func syncPack(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return fmt.Errorf("sync a pack: %w", err)
	}
	defer f.Close()
	defer uncache(f)
	return f.Sync()
}

func encodeTable(rows []row) []byte {
	table := make([]byte, 0, len(rows)*rowSize+endSize)
	for _, r := range rows {
		table = append(table, r.digest[:]...)
		table = binary.LittleEndian.AppendUint32(table, r.offset)
		table = binary.LittleEndian.AppendUint32(table, r.stored)
	}
	sum := crc32.Checksum(table, castagnoli())
	table = binary.LittleEndian.AppendUint32(table, uint32(len(rows)))
	table = binary.LittleEndian.AppendUint32(table, sum)
	return append(table, packMagic...)
}

var errNoTable = errors.New("the pack has no table")

// readTable reads the table of a pack, or errNoTable.
func readTable(f io.ReaderAt, size int64) ([]row, error) {
	var end [endSize]byte
	if size < endSize {
		return nil, errNoTable
	}
	if _, err := f.ReadAt(end[:], size-endSize); err != nil {
		return nil, fmt.Errorf("read a pack's table: %w", err)
	}
	n := int64(binary.LittleEndian.Uint32(end[:]))
	if string(end[8:]) != packMagic || n*rowSize > size-endSize {
		return nil, errNoTable
	}
	table := make([]byte, n*rowSize)
	start := size - endSize - n*rowSize
	if _, err := f.ReadAt(table, start); err != nil {
		return nil, fmt.Errorf("read a pack's table: %w", err)
	}
	if crc32.Checksum(table, castagnoli()) != binary.LittleEndian.Uint32(end[4:]) {
		return nil, errNoTable
	}
	rows := make([]row, n)
	for i := range rows {
		line := table[i*rowSize:]
		copy(rows[i].digest[:], line)
		rows[i].offset, rows[i].stored = binary.LittleEndian.Uint32(line[32:]), binary.LittleEndian.Uint32(line[36:])
	}
	return rows, nil
}

// scan reads records until a head is not whole, checking every byte, and gives those that are whole with the place where they end.
func scan(f io.ReaderAt, size int64, codec *codec) ([]row, int64, error) {
	var rows []row
	at := int64(0)
	head := make([]byte, headSize)
	var stored, plain []byte
	for at+headSize <= size {
		if _, err := f.ReadAt(head, at); err != nil {
			return rows, at, fmt.Errorf("read a pack: %w", err)
		}
		c, n, err := readHead(head)
		if err != nil || at+headSize+int64(n) > size {
			break
		}
		stored = grow(stored, n)
		if _, err := f.ReadAt(stored, at+headSize); err != nil {
			return rows, at, fmt.Errorf("read a pack: %w", err)
		}
		c.Stored = stored
		content, err := codec.open(c, plain)
		if err == nil {
			rows = append(rows, row{c.Digest, uint32(at), uint32(n)})
			if c.Zstd {
				plain = content
			}
		}
		at += headSize + int64(n)
	}
	return rows, at, nil
}

// grow gives a slice of n bytes, the old one if it has room.
func grow(p []byte, n int) []byte {
	if cap(p) < n {
		return make([]byte, n)
	}
	return p[:n]
}
