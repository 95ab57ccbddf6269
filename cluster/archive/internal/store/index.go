package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// index finds chunks: a hash table in a file, so that the memory of a node does not grow with its archive. It is a help, never a proof:
// whoever goes to the place it names finds the whole digest there. It can be deleted; the packs' tables give it back.
//
//	head    "cvlabix2" · number of buckets u32 · newest pack that is known to be in it u32 · entries u64 · boot ID [36]
//	bucket  25 × (first 12 bytes of the digest · pack u32 · offset u32) · 1 if entries of this bucket lie in the next
type index struct {
	path    string
	file    *os.File
	buckets uint32
	covered uint32 // packs up to this one were put in and synced
	entries uint64
	boot    string // of the machine when the head was written
	anew    bool   // the table was lost or damaged when it was opened
}

const (
	indexMagic  = "cvlabix2"
	indexHead   = 512
	bucketSize  = 512
	entrySize   = 20
	perBucket   = 25
	flagAt      = perBucket * entrySize
	leastBucket = 1024 // room for 2 GB in half a MB: doubling takes a sync, which on a busy disk holds up whoever writes
	mostProbes  = 8
)

type bucket [bucketSize]byte

func (b *bucket) place(i int) place {
	e := b[i*entrySize:]
	return place{binary.LittleEndian.Uint32(e[12:]), binary.LittleEndian.Uint32(e[16:])}
}

func (b *bucket) key(i int) [12]byte { return [12]byte(b[i*entrySize:]) }

func (b *bucket) set(i int, key [12]byte, p place) {
	e := b[i*entrySize:]
	copy(e, key[:])
	binary.LittleEndian.PutUint32(e[12:], p.pack)
	binary.LittleEndian.PutUint32(e[16:], p.offset)
}

// find gives where a key stands, or -1, and a free entry, or -1.
func (b *bucket) find(key [12]byte) (at, free int) {
	at, free = -1, -1
	for i := range perBucket {
		if b.place(i).pack == 0 {
			free = i
		} else if b.key(i) == key {
			return i, free
		}
	}
	return at, free
}

// openIndex opens the table, or begins an empty one that covers nothing.
func openIndex(dir string) (*index, error) {
	x := &index{path: filepath.Join(dir, "index")}
	f, err := os.OpenFile(x.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the index of the archive: %w", err)
	}
	x.file = f
	head := make([]byte, indexHead)
	if _, err := f.ReadAt(head, 0); err == nil && string(head[:8]) == indexMagic {
		x.buckets, x.covered = binary.LittleEndian.Uint32(head[8:]), binary.LittleEndian.Uint32(head[12:])
		x.entries = binary.LittleEndian.Uint64(head[16:])
		x.boot = string(head[24:60])
		info, err := f.Stat()
		if err == nil && x.buckets > 0 && x.buckets&(x.buckets-1) == 0 && info.Size() == indexHead+int64(x.buckets)*bucketSize &&
			x.entries <= uint64(x.buckets)*perBucket {
			return x, nil
		}
	}
	x.anew = true
	if err := x.reset(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return x, nil
}

// reset empties the table.
func (x *index) reset() error {
	x.buckets, x.covered, x.entries = leastBucket, 0, 0
	if err := errors.Join(x.file.Truncate(0), x.file.Truncate(indexHead+leastBucket*bucketSize)); err != nil {
		return fmt.Errorf("empty the index of the archive: %w", err)
	}
	return x.writeHead()
}

func (x *index) writeHead() error {
	head := make([]byte, 0, indexHead)
	head = append(head, indexMagic...)
	head = binary.LittleEndian.AppendUint32(head, x.buckets)
	head = binary.LittleEndian.AppendUint32(head, x.covered)
	head = binary.LittleEndian.AppendUint64(head, x.entries)
	head = append(head, bootID()...)
	if _, err := x.file.WriteAt(head, 0); err != nil {
		return fmt.Errorf("write the index of the archive: %w", err)
	}
	return nil
}

// bootID names this boot of the machine, in 36 letters: what was written without a sync is whole as long as it lasts.
func bootID() string {
	if id := proc.BootID(); len(id) == 36 {
		return id
	}
	return strings.Repeat("?", 36)
}

// sync makes the table durable. After a failure, reads return what is really on the disk, so that
// put writes again all that is missing there.
func (x *index) sync() error {
	err := x.file.Sync()
	if err != nil {
		uncache(x.file)
	}
	return err
}

func indexKey(d Digest) [12]byte { return [12]byte(d[:12]) }

func home(key [12]byte, buckets uint32) uint32 {
	return binary.LittleEndian.Uint32(key[:]) & (buckets - 1)
}

func (x *index) read(n uint32, b *bucket) error {
	if _, err := x.file.ReadAt(b[:], indexHead+int64(n)*bucketSize); err != nil {
		return fmt.Errorf("read the index of the archive: %w", err)
	}
	return nil
}

func (x *index) write(n uint32, b *bucket) error {
	if _, err := x.file.WriteAt(b[:], indexHead+int64(n)*bucketSize); err != nil {
		return fmt.Errorf("write the index of the archive: %w", err)
	}
	return nil
}

// get gives where a chunk should be.
func (x *index) get(d Digest) (place, bool, error) {
	key := indexKey(d)
	var b bucket
	for probe := range uint32(mostProbes) {
		if err := x.read((home(key, x.buckets)+probe)&(x.buckets-1), &b); err != nil {
			return place{}, false, err
		}
		if at, _ := b.find(key); at >= 0 {
			return b.place(at), true, nil
		}
		if b[flagAt] == 0 {
			break
		}
	}
	return place{}, false, nil
}

// put notes where a chunk is; the newest word counts.
func (x *index) put(d Digest, p place) error {
	if x.entries >= uint64(x.buckets)*perBucket*6/10 {
		if err := x.double(); err != nil {
			return err
		}
	}
	return x.insert(indexKey(d), p)
}

func (x *index) insert(key [12]byte, p place) error {
	type spot struct {
		bucket uint32
		entry  int
	}
	var b bucket
	free, n := spot{entry: -1}, uint32(0)
	for probe := range uint32(mostProbes) {
		n = (home(key, x.buckets) + probe) & (x.buckets - 1)
		if err := x.read(n, &b); err != nil {
			return err
		}
		at, empty := b.find(key)
		if at >= 0 {
			b.set(at, key, p)
			return x.write(n, &b)
		}
		if free.entry < 0 && empty >= 0 {
			free = spot{n, empty}
		}
		if b[flagAt] != 0 {
			continue
		}
		if free.entry >= 0 {
			break
		}
		b[flagAt] = 1
		if err := x.write(n, &b); err != nil {
			return err
		}
	}
	if free.entry < 0 {
		if x.entries < uint64(x.buckets)*perBucket/4 {
			return x.displace(key, p) // they crowd by chance or by design: a larger table would not part them
		}
		if err := x.double(); err != nil {
			return err
		}
		return x.insert(key, p)
	}
	if free.bucket != n { // else b has it
		if err := x.read(free.bucket, &b); err != nil {
			return err
		}
	}
	b.set(free.entry, key, p)
	x.entries++
	return x.write(free.bucket, &b)
}

// displace forgets the first chunk of a bucket for another. That one counts as lacking from then on, and comes again.
func (x *index) displace(key [12]byte, p place) error {
	var b bucket
	n := home(key, x.buckets)
	if err := x.read(n, &b); err != nil {
		return err
	}
	b.set(0, key, p)
	return x.write(n, &b)
}

// remove forgets a chunk if it is said to be in that pack.
func (x *index) remove(d Digest, pack uint32) error {
	key := indexKey(d)
	var b bucket
	for probe := range uint32(mostProbes) {
		n := (home(key, x.buckets) + probe) & (x.buckets - 1)
		if err := x.read(n, &b); err != nil {
			return err
		}
		if at, _ := b.find(key); at >= 0 {
			if b.place(at).pack != pack {
				return nil
			}
			b.set(at, [12]byte{}, place{})
			x.entries -= min(x.entries, 1)
			return x.write(n, &b)
		}
		if b[flagAt] == 0 {
			return nil
		}
	}
	return nil
}

// double builds a table of twice the size beside the old one and puts it in its place.
func (x *index) double() error {
	f, err := os.OpenFile(x.path+".new", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("enlarge the index of the archive: %w", err)
	}
	big := &index{path: x.path, file: f, buckets: 2 * x.buckets, covered: x.covered, boot: x.boot}
	err = f.Truncate(indexHead + int64(big.buckets)*bucketSize)
	if err == nil {
		err = x.copyTo(big)
	}
	if err == nil {
		err = big.writeHead()
	}
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = os.Rename(x.path+".new", x.path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("enlarge the index of the archive: %w", err), f.Close(), os.Remove(x.path+".new"))
	}
	old := x.file
	*x = *big
	return old.Close()
}

// copyTo fills a table of twice the size: what stands in bucket n belongs into n or n + buckets, but for what had found no room there.
func (x *index) copyTo(big *index) error {
	type entry struct {
		key [12]byte
		at  place
	}
	var later []entry
	var b bucket
	for n := range x.buckets {
		if err := x.read(n, &b); err != nil {
			return err
		}
		var halves [2]bucket
		var used [2]int
		for i := range perBucket {
			e := entry{b.key(i), b.place(i)}
			if e.at.pack == 0 {
				continue
			}
			to := home(e.key, big.buckets)
			if to&(x.buckets-1) != n {
				later = append(later, e)
				continue
			}
			half := to / x.buckets
			halves[half].set(used[half], e.key, e.at)
			used[half]++
			big.entries++
		}
		for half, h := range halves {
			if used[half] > 0 {
				if err := big.write(n+uint32(half)*x.buckets, &h); err != nil {
					return err
				}
			}
		}
	}
	for _, e := range later {
		if err := big.insert(e.key, e.at); err != nil {
			return err
		}
	}
	return nil
}

func (x *index) close() error { return x.file.Close() }
