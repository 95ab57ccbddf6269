package store

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// Store is the content of one directory. All methods are safe for concurrent use.
type Store struct {
	// Lend releases a portion of the node's disk reserve, and reports whether there was one. It may be
	// nil, and must be set before the store is used.
	Lend func() bool

	dir    string
	logger *slog.Logger
	codec  *codec

	mu    sync.Mutex
	index *index
	pack  *packWriter      // nil until the first chunk
	fresh map[Digest]place // what the index does not have durably: in pack, or in newly sealed ones
	next  uint32           // number of the next pack
	last  uint32           // the newest pack that is sealed
	stale bool             // the index lags behind last
	idle  int64            // bytes that were put since writeOut
	limit int64            // of a pack in bytes; packLimit but in tests
	here  map[uint32]bool  // packs that exist; what the index says of others is not believed
	pins  map[*Pins]struct{}
	// While something is pruned, what was pinned meanwhile is remembered: a listing may name it that was not looked at.
	keepLate bool
	late     []map[[8]byte]struct{}
	closed   bool
	cut      bool // set by Open
	lost     atomic.Int64

	pruning sync.Mutex  // before syncing
	syncing sync.Mutex  // before mu
	buffers chan []byte // of pieces; nil ones are not made yet
}

// Open opens the store of a directory, which it makes. What was being written when the last process died is kept up to its last
// whole chunk.
func Open(dir string, logger *slog.Logger) (*Store, error) {
	if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open the archive: %w", err)
	}
	codec, err := newCodec()
	if err != nil {
		return nil, err
	}
	s := &Store{dir: dir, logger: logger, codec: codec, fresh: map[Digest]place{}, here: map[uint32]bool{}, limit: packLimit, next: 1, pins: map[*Pins]struct{}{}}
	s.buffers = make(chan []byte, maxPieces)
	for range maxPieces {
		s.buffers <- nil
	}
	if s.index, err = openIndex(dir); err != nil {
		return nil, err
	}
	if err := s.recover(); err != nil {
		return nil, errors.Join(err, s.index.close())
	}
	if err := s.Sync(nil); err != nil { // a full disk must not keep the content from being read
		logger.Warn("could not update the index of the archive; will retry", "error", err)
	}
	return s, nil
}

// mostFresh is how many chunks recover collects before it writes them to the index.
const mostFresh = 1 << 16

// recover finds the chunks that the index lacks. The next Sync adds them to it.
func (s *Store) recover() error {
	packs, err := s.packs()
	if err != nil {
		return err
	}
	if len(packs) == 0 || packs[len(packs)-1] < s.index.covered {
		if err := s.index.reset(); err != nil { // packs are gone that it knows of
			return err
		}
	}
	s.last = s.index.covered
	s.cut = len(packs) > 0 && packs[len(packs)-1] > s.index.covered && s.index.boot != bootID()
	var unwritable error
	for _, n := range packs {
		s.next = max(s.next, n+1) // after Renew, readers may still refer to old pack names
		s.here[n] = true
		if n <= s.index.covered {
			continue
		}
		// Nothing was synced since the index was: after a power cut even a table proves nothing. If only the index was lost, the old packs were synced.
		unproven := s.index.boot != bootID() && (!s.index.anew || !s.old(n, packs[len(packs)-1]))
		unsynced := syncPack(packName(s.dir, n)) // the last process may have died while it wrote it
		rows, err := s.table(n)
		if unproven || unsynced != nil || errors.Is(err, errNoTable) {
			rows, err = s.mend(n)
		}
		if err != nil {
			// What cannot be read is missing here, and comes again from elsewhere. If only the table
			// could not be written, Scrub adds it.
			s.logger.Warn("could not recover a pack of the archive", "pack", packName(s.dir, n), "readable", len(rows), "error", err)
		}
		for _, r := range rows {
			s.fresh[r.digest] = place{n, r.offset}
			s.last = n
		}
		if len(s.fresh) >= mostFresh && unwritable == nil {
			s.stale = true
			unwritable = s.coverLocked(func(wait func() error) error { return wait() }) // nobody may write yet
		}
	}
	s.stale = true // also without new packs, for the boot ID
	return nil
}

// old says whether a pack was written so long before the newest one that it was synced since.
func (s *Store) old(n, newest uint32) bool {
	this, err1 := os.Stat(packName(s.dir, n))
	last, err2 := os.Stat(packName(s.dir, newest))
	return err1 == nil && err2 == nil && last.ModTime().Sub(this.ModTime()) > 10*time.Minute
}

// packs lists the numbers of all packs, oldest first.
func (s *Store) packs() ([]uint32, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("list the packs of the archive: %w", err)
	}
	var packs []uint32
	for _, e := range entries {
		if n, ok := parsePackName(e.Name()); ok && n > 0 {
			packs = append(packs, n)
		}
	}
	slices.Sort(packs)
	return packs, nil
}

func (s *Store) table(n uint32) ([]row, error) {
	f, err := os.Open(packName(s.dir, n))
	if err != nil {
		return nil, fmt.Errorf("open a pack: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("open a pack: %w", err)
	}
	return readTable(f, info.Size())
}

// mend gives a table to a pack that has none. It returns the whole records even if that fails.
func (s *Store) mend(n uint32) ([]row, error) {
	f, err := os.OpenFile(packName(s.dir, n), os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("repair a pack: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("repair a pack: %w", err)
	}
	rows, end, err := scan(f, info.Size(), s.codec)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, os.Remove(f.Name())
	}
	p := &packWriter{file: f, size: end, rows: rows}
	return rows, p.seal()
}

// Lacks says which chunks are not here, one answer for each. Those that are here stay, as long as pins are held.
func (s *Store) Lacks(digests []Digest, pins *Pins) ([]bool, error) {
	lacks := make([]bool, len(digests))
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, d := range digests {
		_, ok, err := s.findLocked(d)
		if err != nil {
			return nil, err
		}
		lacks[i] = !ok
		pins.addLocked(d)
	}
	return lacks, nil
}

func (s *Store) findLocked(d Digest) (place, bool, error) {
	if s.closed {
		return place{}, false, fmt.Errorf("read the archive: %w", fs.ErrClosed)
	}
	if p, ok := s.fresh[d]; ok {
		return p, true, nil
	}
	p, ok, err := s.index.get(d)
	return p, ok && s.here[p.pack], err
}

// Put keeps chunks, which the caller has checked (Check) or made. They are durable once Sync succeeds for pins, and stay as long as those are held. A
// process that is killed loses none.
func (s *Store) Put(pins *Pins, chunks ...Chunk) error {
	newest, err := s.put(pins, chunks)
	if newest > 0 {
		writeOut(s.dir, newest)
	}
	return err
}

// put gives the pack that should go to the disk now, or 0.
func (s *Store) put(pins *Pins, chunks []Chunk) (newest uint32, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lacking := make([]Chunk, 0, len(chunks))
	inBatch := map[Digest]bool{}
	for _, c := range chunks {
		pins.addLocked(c.Digest)
		_, ok, err := s.findLocked(c.Digest)
		if err != nil {
			return 0, err
		}
		if !ok && !inBatch[c.Digest] {
			inBatch[c.Digest] = true
			lacking = append(lacking, c)
			s.idle += int64(len(c.Stored))
		}
	}
	if len(lacking) == 0 {
		return 0, nil
	}
	if err := s.putLocked(lacking); err != nil || s.idle < writeOutEvery {
		return 0, err
	}
	s.idle = 0
	return s.next - 1, nil
}

// packRows ends a pack of small chunks early. The open pack's table is in memory, and the files of short runs would fill it with 300,000 rows.
const packRows = 2048

func (s *Store) putLocked(chunks []Chunk) error {
	if s.pack == nil {
		s.next++ // also after a failure, which may leave an empty file
		p, err := newPack(s.dir, s.next-1)
		if err != nil {
			return err
		}
		s.pack = p
	}
	if err := s.pack.add(chunks); err != nil {
		return err
	}
	for _, r := range s.pack.rows[len(s.pack.rows)-len(chunks):] {
		s.fresh[r.digest] = place{s.pack.number, r.offset}
	}
	if s.pack.size >= s.limit || len(s.pack.rows) >= packRows {
		return s.sealLocked()
	}
	return nil
}

// Cut says whether the machine went down, as in a power cut, before everything here was durable. What listings name may be missing then.
func (s *Store) Cut() bool { return s.cut }

// Check says whether a chunk is what its digest names, and returns its content. buf is used for it if it has room.
func (s *Store) Check(c Chunk, buf []byte) ([]byte, error) { return s.codec.open(c, buf) }

// stored gives a chunk as it is kept, unchecked.
func (s *Store) stored(d Digest, buf []byte) (Chunk, error) {
	for try := 0; ; try++ {
		s.mu.Lock()
		p, ok, err := s.findLocked(d)
		s.mu.Unlock()
		if err != nil {
			return Chunk{}, err
		}
		if !ok {
			return Chunk{}, fmt.Errorf("read chunk %s: %w", d, ErrMissing)
		}
		c, err := s.readAt(p, d, buf)
		if errors.Is(err, fs.ErrNotExist) && try < 3 {
			continue // it moved into another pack just now
		}
		return c, err
	}
}

func (s *Store) readAt(p place, d Digest, buf []byte) (Chunk, error) {
	f, err := os.Open(packName(s.dir, p.pack))
	if err != nil {
		return Chunk{}, fmt.Errorf("read chunk %s: %w", d, err)
	}
	defer f.Close()
	var head [headSize]byte
	if _, err := f.ReadAt(head[:], int64(p.offset)); err != nil {
		return Chunk{}, fmt.Errorf("read chunk %s: %w: %w", d, ErrDamaged, err)
	}
	c, n, err := readHead(head[:])
	if err != nil || c.Digest != d {
		return Chunk{}, fmt.Errorf("read chunk %s: %w", d, ErrDamaged)
	}
	c.Stored = grow(buf, n)
	if _, err := f.ReadAt(c.Stored, int64(p.offset)+headSize); err != nil {
		return Chunk{}, fmt.Errorf("read chunk %s: %w: %w", d, ErrDamaged, err)
	}
	return c, nil
}

// Get gives the content of a chunk, checked. A chunk that is damaged is forgotten, so that it can be put again.
func (s *Store) Get(d Digest) ([]byte, error) {
	_, content, err := s.checked(d)
	return content, err
}

// Checked gives a chunk as it is kept, for sending it on; otherwise it is like Get.
func (s *Store) Checked(d Digest) (Chunk, error) {
	c, _, err := s.checked(d)
	return c, err
}

func (s *Store) checked(d Digest) (Chunk, []byte, error) {
	c, err := s.stored(d, nil)
	var content []byte
	if err == nil {
		content, err = s.codec.open(c, nil)
	}
	if errors.Is(err, ErrDamaged) {
		s.logger.Warn("a chunk of the archive is damaged", "digest", d, "error", err)
		err = errors.Join(err, s.forget(d))
	}
	return c, content, err
}

func (s *Store) forget(d Digest) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, ok, err := s.findLocked(d)
	if err != nil || !ok {
		return err
	}
	s.lost.Add(1)
	delete(s.fresh, d)
	return s.index.remove(d, p.pack)
}

// Close makes everything durable and ends the use of the directory.
func (s *Store) Close() error {
	s.mu.Lock()
	closed, err := s.closed, error(nil)
	if !closed {
		err = s.sealLocked()
	}
	s.mu.Unlock()
	if closed {
		return nil
	}
	err = errors.Join(err, s.Sync(nil))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pack != nil {
		err = errors.Join(err, s.pack.file.Close())
	}
	s.closed = true
	s.codec.close()
	return errors.Join(err, s.index.close())
}

// Size gives how many bytes the directory takes.
func (s *Store) Size() (int64, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return 0, fmt.Errorf("measure the archive: %w", err)
	}
	total := int64(0)
	for _, e := range entries {
		if info, err := e.Info(); err == nil { // it may have gone just now
			total += info.Size()
		}
	}
	return total, nil
}

// Pins hold chunks that no listing names yet. Make them with Pin, release them when the listing is written.
type Pins struct {
	store   *Store
	digests map[[8]byte]struct{}
	broken  error // of a sync that has failed meanwhile
}

// Pin begins to hold chunks.
func (s *Store) Pin() *Pins {
	p := &Pins{store: s, digests: map[[8]byte]struct{}{}}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pins[p] = struct{}{}
	return p
}

func (p *Pins) addLocked(d Digest) {
	if p != nil {
		p.digests[[8]byte(d[:])] = struct{}{}
	}
}

// Release lets go what no listing names.
func (p *Pins) Release() {
	p.store.mu.Lock()
	defer p.store.mu.Unlock()
	delete(p.store.pins, p)
	if p.store.keepLate && len(p.digests) > 0 {
		p.store.late = append(p.store.late, p.digests)
	}
}
