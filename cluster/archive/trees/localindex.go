package trees

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"hash/maphash"
	"iter"
	"os"
	"slices"
	"sort"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

const (
	// maxBases is the number of local trees that a new copy draws from.
	maxBases = 4
	// enoughIndexed is the number of files and blocks after which no further tree is indexed.
	enoughIndexed = 1 << 20
	// maxCandidates limits the work for content that occurs many times.
	maxCandidates = 8
)

// base is a local tree that may have content of a new copy.
type base struct {
	Info
	files  cursor // the root is -1 for an original
	sealed int64
	linked bool
}

// localIndex finds content in local trees by digest, wherever it is in them. It takes 16 bytes of
// memory per file, and keeps the paths in a temporary file.
type localIndex struct {
	bases   []*base
	records *os.File
	slots   []slot // sorted
	buf     []byte
	taken   inodeSet // the files that the new copy links to
}

// inodeSet is a sparse bitmap, which is small because a copy's inodes are mostly consecutive.
type inodeSet map[uint64]uint64

func (s inodeSet) has(ino uint64) bool { return s[ino/64]&(1<<(ino%64)) != 0 }
func (s inodeSet) add(ino uint64)      { s[ino/64] |= 1 << (ino % 64) }

// pathMask is the part of a slot's key that depends on the path. The rest is from the digest.
const pathMask = 1<<24 - 1

func slotKey(digest store.Digest, path string) uint64 {
	return binary.LittleEndian.Uint64(digest[:])&^pathMask | maphash.String(hashSeed, path)&pathMask
}

type slot struct {
	key    uint64
	record uint64 // offset<<16 | length
}

// candidate is a file or block of a base.
type candidate struct {
	base   *base
	path   string
	offset int64
	mtime  int64
	mode   uint32 // in a writable copy
}

// candidateHeader is the length of a record before its path: digest, offset, mtime, mode and base.
const candidateHeader = digestSize + 8 + 8 + 2 + 1

// indexLocal indexes the owner's other trees of the same kind: versions of the same lineage first,
// then those that include the same directory, such as a base interpreter, then copies before
// originals, then the most recently used. If needed is false, it indexes none.
func (c *Cache) indexLocal(ctx context.Context, t *tree, needed bool) (*localIndex, error) {
	others := slices.DeleteFunc(c.List(), func(o Info) bool {
		return !needed || o.ID == t.ID || o.Owner != t.Owner || o.Kind != t.Kind || !o.Complete()
	})
	rank := func(o Info) (n int) {
		if o.Lineage != t.Lineage {
			n += 4
		}
		if !slices.ContainsFunc(o.Include, func(path string) bool { return slices.Contains(t.Include, path) }) {
			n += 2
		}
		if !o.Copy {
			n++
		}
		return n
	}
	slices.Reverse(others)
	slices.SortStableFunc(others, func(a, b Info) int { return cmp.Compare(rank(a), rank(b)) })
	x := &localIndex{taken: inodeSet{}}
	if len(others) == 0 {
		return x, nil
	}
	var err error
	if x.records, err = c.tempFile(); err != nil {
		c.logger.WarnContext(ctx, "failed to index local datasets and environments", "error", err)
		return x, nil
	}
	out := &recordWriter{Writer: bufio.NewWriterSize(x.records, 256<<10)}
	for _, o := range others {
		if len(x.bases) < maxBases && len(x.slots) < enoughIndexed && ctx.Err() == nil {
			x.addBase(c, o, out)
		}
	}
	if err := out.Flush(); err != nil {
		c.logger.WarnContext(ctx, "failed to index local datasets and environments", "error", err)
		x.slots = nil
	}
	if ctx.Err() != nil {
		x.close()
		return nil, ctx.Err()
	}
	slices.SortFunc(x.slots, func(a, b slot) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.record, b.record)) })
	return x, nil
}

type recordWriter struct {
	*bufio.Writer
	offset uint64
}

// addBase indexes what it can read of a tree. The rest comes from peers.
func (x *localIndex) addBase(c *Cache, info Info, out *recordWriter) {
	manifest, err := c.Manifest(info.ID)
	if err != nil {
		return
	}
	defer manifest.Close()
	d, _, err := newDecoder(manifest)
	if err != nil {
		return
	}
	b := &base{Info: info, files: cursor{root: -1}}
	if info.Copy {
		if b.files.root, b.sealed, err = openCopy(c.newTree(description{Summary: info.Summary})); err != nil {
			return
		}
	}
	x.slots = slices.Grow(x.slots, int(info.Files+info.Bytes/PieceSize))
	var e entry
	var record []byte
	add := func(digest store.Digest, offset int64) {
		record = binary.LittleEndian.AppendUint64(append(record[:0], digest[:]...), uint64(offset))
		record = binary.LittleEndian.AppendUint64(record, uint64(e.mtime))
		record = binary.LittleEndian.AppendUint16(record, uint16(e.copyMode()))
		record = append(append(record, byte(len(x.bases))), e.path...)
		x.slots = append(x.slots, slot{slotKey(digest, e.path), out.offset<<16 | uint64(len(record))})
		out.offset += uint64(len(record))
		_, _ = out.Write(record) // the error is sticky
	}
	for d.next(&e) {
		if e.size == 0 || e.linkDistance > 0 || e.isSharedMemory() {
			continue
		}
		add(e.digest, 0)
		for i := range len(e.blocks) / digestSize {
			if !e.isHole(e.block(i)) {
				add(e.block(i), int64(i)*PieceSize)
			}
		}
	}
	x.bases = append(x.bases, b)
}

// find yields places that had content with a digest, those with the same path first.
func (x *localIndex) find(digest store.Digest, path string) iter.Seq[candidate] {
	return func(yield func(candidate) bool) {
		key := slotKey(digest, path)
		same := x.slots[sort.Search(len(x.slots), func(i int) bool { return x.slots[i].key >= key&^pathMask }):]
		if len(same) > 1 && same[1].key > key|pathMask { // the usual case needs no second search
			same = same[:1]
		}
		same = same[:sort.Search(len(same), func(i int) bool { return same[i].key > key|pathMask })]
		first := sort.Search(len(same), func(i int) bool { return same[i].key >= key })
		for i := range min(maxCandidates, len(same)) {
			s := same[(first+i)%len(same)]
			x.buf = slices.Grow(x.buf[:0], int(s.record&0xffff))
			record := x.buf[:s.record&0xffff]
			if _, err := x.records.ReadAt(record, int64(s.record>>16)); err != nil || store.Digest(record) != digest {
				continue
			}
			c := candidate{
				base: x.bases[record[candidateHeader-1]], path: string(record[candidateHeader:]),
				offset: int64(binary.LittleEndian.Uint64(record[digestSize:])),
				mtime:  int64(binary.LittleEndian.Uint64(record[digestSize+8:])),
				mode:   uint32(binary.LittleEndian.Uint16(record[digestSize+16:])),
			}
			if !yield(c) {
				return
			}
		}
	}
}

func (x *localIndex) close() {
	for _, b := range x.bases {
		b.files.close()
		if b.files.root >= 0 {
			closeFD(b.files.root)
		}
	}
	if x.records != nil {
		discard(x.records)
	}
}
