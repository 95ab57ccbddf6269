package treesync

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// A manifest is sent as a delta against one that the receiver has. Both ends cut their manifest
// into chunks at positions that depend only on nearby content. The receiver sends a signature for
// each of its chunks, and the sender responds with operations:
//
//	uvarint 2n, n bytes       literal bytes
//	uvarint 2n+1, uvarint i   n chunks of the base, starting with chunk i
const (
	// Chunks average 256 bytes, or about five entries. That minimizes the sum of signatures and
	// literals when 1 % of the entries have changed.
	minChunk = 128
	maxChunk = 1024
	cutBits  = 7

	signatureSize = 8
	// maxSignatures bounds the memory of both ends. It covers a manifest of 1 GiB; the rest of a
	// longer one is sent literally.
	maxSignatures = 4 << 20
)

// gear holds the fixed random values of the rolling hash.
var gear = func() (table [256]uint64) {
	for i := range table {
		table[i] = signature([]byte{byte(i)})
	}
	return table
}()

func signature(chunk []byte) uint64 {
	sum := store.Sum(chunk)
	return binary.BigEndian.Uint64(sum[:])
}

// splitChunks is a bufio.SplitFunc that cuts where a hash of the last 64 bytes is small.
func splitChunks(p []byte, atEOF bool) (int, []byte, error) {
	if len(p) == 0 || (len(p) < maxChunk && !atEOF) {
		return 0, nil, nil
	}
	p = p[:min(len(p), maxChunk)]
	var hash uint64
	for i := minChunk - 64; i < len(p); i++ {
		hash = hash<<1 + gear[p[i]]
		if i >= minChunk && hash>>(64-cutBits) == 0 {
			return i + 1, p[:i+1], nil
		}
	}
	return len(p), p, nil
}

func scanChunks(r io.Reader) *bufio.Scanner {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 64<<10), 64<<10)
	s.Split(splitChunks)
	return s
}

// base is the receiver's older manifest. The zero value is an empty one.
type base struct {
	content io.ReaderAt
	bounds  []int64 // the offset of each chunk, and the end of the last one
}

// sign writes the signatures of content to w. A read error only shortens the base.
func sign(w io.Writer, content io.ReaderAt) (base, error) {
	b := base{content: content, bounds: []int64{0}}
	var sum [signatureSize]byte
	for s := scanChunks(io.NewSectionReader(content, 0, math.MaxInt64)); len(b.bounds) <= maxSignatures && s.Scan(); {
		b.bounds = append(b.bounds, b.bounds[len(b.bounds)-1]+int64(len(s.Bytes())))
		binary.BigEndian.PutUint64(sum[:], signature(s.Bytes()))
		if _, err := w.Write(sum[:]); err != nil {
			return base{}, err
		}
	}
	return b, nil
}

// signatures is the sender's index of the receiver's chunks.
type signatures struct {
	sums   []uint64
	sorted []uint32 // indexes of sums, ordered by their value
}

func readSignatures(from io.Reader) (signatures, error) {
	var s signatures
	r := bufio.NewReader(from)
	for sum := make([]byte, signatureSize); ; {
		switch _, err := io.ReadFull(r, sum); {
		case err == io.EOF: // a wrapped EOF is a lost connection
			slices.SortFunc(s.sorted, func(a, b uint32) int { return cmp.Compare(s.sums[a], s.sums[b]) })
			return s, nil
		case err != nil:
			return s, err
		case len(s.sums) == maxSignatures:
			return s, fmt.Errorf("%w: too many signatures", errProtocol)
		}
		s.sorted, s.sums = append(s.sorted, uint32(len(s.sums))), append(s.sums, binary.BigEndian.Uint64(sum))
	}
}

// find returns the index of a chunk in the base. It prefers next, which continues a run.
func (s signatures) find(chunk []byte, next int) (int, bool) {
	if len(s.sums) == 0 {
		return 0, false
	}
	sum := signature(chunk)
	if next < len(s.sums) && s.sums[next] == sum {
		return next, true
	}
	i, ok := slices.BinarySearchFunc(s.sorted, sum, func(i uint32, sum uint64) int { return cmp.Compare(s.sums[i], sum) })
	if !ok {
		return 0, false
	}
	return int(s.sorted[i]), true
}

// diff writes the operations that turn the base into content, and flushes w.
func (s signatures) diff(w *bufio.Writer, content io.Reader) error {
	var first, count int // the pending run of chunks
	emit := func(literal []byte) error {
		op := w.AvailableBuffer()
		if count > 0 {
			op = binary.AppendUvarint(binary.AppendUvarint(op, uint64(2*count+1)), uint64(first))
			first += count
			count = 0
		}
		if len(literal) > 0 {
			op = append(binary.AppendUvarint(op, uint64(2*len(literal))), literal...)
		}
		_, err := w.Write(op)
		return err
	}
	chunks := scanChunks(content)
	for chunks.Scan() {
		var err error
		switch i, found := s.find(chunks.Bytes(), first+count); {
		case !found:
			err = emit(chunks.Bytes())
		case i == first+count:
			count++
		default:
			err = emit(nil)
			first = i
			count = 1
		}
		if err != nil {
			return err
		}
	}
	if err := chunks.Err(); err != nil {
		return err
	}
	if err := emit(nil); err != nil {
		return err
	}
	return w.Flush()
}

// patcher reads the content that a stream of operations describes.
type patcher struct {
	base
	ops     *bufio.Reader
	current io.LimitedReader // the rest of the current operation
	err     error            // why the content ended early
}

func (b base) patch(ops io.Reader) *patcher { return &patcher{base: b, ops: bufio.NewReader(ops)} }

func (p *patcher) Read(buf []byte) (int, error) {
	for p.current.N == 0 && p.err == nil {
		op, err := binary.ReadUvarint(p.ops)
		if err == io.EOF { // a wrapped EOF is a lost connection
			return 0, io.EOF
		}
		p.err = err
		if err == nil {
			p.err = p.begin(op)
		}
	}
	if p.err != nil {
		return 0, p.err
	}
	n, err := p.current.Read(buf)
	if err != nil && p.current.N > 0 {
		p.err = err
		if errors.Is(err, io.EOF) {
			p.err = io.ErrUnexpectedEOF
		}
	}
	return n, p.err
}

func (p *patcher) begin(op uint64) error {
	n := op / 2
	if op%2 == 0 {
		p.current = io.LimitedReader{R: p.ops, N: int64(n)}
		return nil
	}
	first, err := binary.ReadUvarint(p.ops)
	if limit := uint64(len(p.bounds)); err != nil || first >= limit || n >= limit-first {
		return fmt.Errorf("%w in the manifest's delta", errProtocol)
	}
	size := p.bounds[first+n] - p.bounds[first]
	p.current = io.LimitedReader{R: io.NewSectionReader(p.content, p.bounds[first], size), N: size}
	return nil
}
