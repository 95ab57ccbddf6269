package trees

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/account"
)

const (
	batchEntries  = 256
	estimateAfter = 500 * time.Millisecond
	progressEvery = 100 * time.Millisecond
)

// workers returns the number of threads for one scan or local copy.
func workers() int { return min(max(runtime.GOMAXPROCS(0), 2), 8) }

// scanner computes the manifest of a directory. A walker produces batches of entries, several
// threads hash the files that the stat cache does not know, and a collector encodes the batches in
// order.
type scanner struct {
	cache    *Cache
	dir      string
	header   Header
	quiet    bool           // hash at low priority
	progress func(Progress) // may be nil
	before   time.Time      // as in ScanBefore
	// With one of these, the scan is a check, and fails with ErrChanged at the first difference.
	expect  *decoder // an environment's manifest
	version *version // a dataset's
	trust   *trust   // may be nil

	survey     surveyWriter
	volatile   []entry          // the files to save
	firstNames map[uint64]int64 // the index of each file that may have other names

	totals       atomic.Pointer[Progress] // nil until known
	files, bytes atomic.Int64
	hashed       atomic.Bool // the stat cache lacked a file
}

type batch struct {
	entries  []found
	unhashed int64 // bytes
	ready    chan struct{}
}

var batches = sync.Pool{New: func() any { return &batch{entries: make([]found, 0, batchEntries)} }}

// scanned is the result of a scan. The caller discards it.
type scanned struct {
	description
	manifest     *os.File
	survey       *os.File
	volatile     []entry
	origin       origin
	omitted      []Omission
	omittedCount int
}

func (s *scanned) discard() {
	discard(s.manifest)
	discard(s.survey)
}

// as calls f with the account's permissions. Like Account.Do, f must not start goroutines.
func as(a *account.Account, f func() error) error {
	var err error
	if switchErr := a.Do(func() { err = f() }); switchErr != nil {
		return &Error{Err: ErrUnreadable, Cause: switchErr}
	}
	return err
}

func (s *scanner) run(ctx context.Context) (_ *scanned, err error) {
	if !filepath.IsAbs(s.dir) {
		return nil, &Error{Err: ErrUnreadable, Path: s.dir, Cause: errors.New("the path is not absolute")}
	}
	if err := s.header.validate(); err != nil {
		return nil, err
	}
	owner, err := s.cache.accountOf(ctx, s.header.Owner)
	if err != nil {
		return nil, err
	}
	stamps, err := s.cache.tempFile()
	if err != nil {
		return nil, err
	}
	defer discard(stamps)
	w := &walker{header: &s.header, dir: s.dir, version: s.version, trust: s.trust, before: s.before, mounts: mountPoints()}
	if w.guard, err = s.cache.newGuard(); err != nil {
		return nil, err
	}
	if err := as(owner, w.openRoot); err != nil {
		return nil, err
	}
	defer closeFD(w.root.fd)

	cachePath := s.cache.statCachePath(s.dir, &s.header)
	known := openStatCache(cachePath)
	defer known.close()
	var own *statCache
	if s.version != nil {
		own = openStatCache(cachePath + s.version.tree.ID.String())
		defer own.close()
	}
	w.known = [2]*recall{known.recall(), own.recall()}
	manifest, err := s.cache.tempFile()
	if err != nil {
		return nil, err
	}
	survey, err := s.cache.tempFile()
	if err != nil {
		discard(manifest)
		return nil, err
	}
	s.survey = surveyWriter{bufio.NewWriter(survey), w.root.stat.Uid}
	s.firstNames = map[uint64]int64{}
	about, err := s.pipeline(ctx, owner, w, manifest, stamps)
	result := &scanned{about, manifest, survey, s.volatile, origin{s.dir, w.root.path, w.withheld, w.added}, w.omitted, w.omittedCount}
	if err != nil {
		result.discard()
		return nil, err
	}
	// The check of an older version must not make the directory's cache forget the newer files.
	older := known != nil && w.added > 0 && w.entries < known.entries()
	isCached := known != nil && (older || known.id == about.ID)
	switch {
	case isCached && !s.hashed.Load() && !w.trusted:
		err = os.Chtimes(cachePath, time.Time{}, time.Now())
	case older:
		err = s.cache.writeStatCache(cachePath+about.ID.String(), about.ID, manifest, stamps)
	default:
		err = s.cache.writeStatCache(cachePath, about.ID, manifest, stamps)
	}
	if err != nil {
		s.cache.logger.WarnContext(ctx, "failed to save the stat cache; the next scan reads all files", "directory", s.dir, "error", err)
	}
	return result, nil
}

func (w *walker) openRoot() error {
	root, err := w.guard.resolve(unix.AT_FDCWD, w.dir)
	switch {
	case err != nil:
		return &Error{Err: ErrUnreadable, Path: w.dir, Cause: err}
	case !isDir(&root.stat):
		err = &Error{Err: ErrUnreadable, Path: w.dir, Cause: unix.ENOTDIR}
	case root.refused != "":
		err = &Error{Err: ErrForbidden, Path: w.dir}
	default:
		w.root = root
		return nil
	}
	closeFD(root.fd)
	return err
}

func (s *scanner) pipeline(ctx context.Context, owner *account.Account, w *walker, manifest, stamps *os.File) (description, error) {
	group, ctx := errgroup.WithContext(ctx)
	ordered, unhashed := make(chan *batch, 4*workers()), make(chan *batch, 4*workers())
	w.ctx = ctx
	estimating, stopEstimating := context.WithCancel(ctx)
	defer stopEstimating()
	e := &estimator{ctx: estimating, root: w.root, guard: w.guard}
	group.Go(func() error {
		defer close(unhashed)
		err := as(owner, func() error { return s.produce(w, ordered, unhashed) })
		if err == nil {
			close(ordered)
		}
		return err
	})
	for range workers() {
		group.Go(func() error {
			// A scan that the stat cache answers needs no further threads.
			first, ok := <-unhashed
			if !ok {
				return nil
			}
			return as(owner, func() error { return s.hashBatches(ctx, w.root.fd, first, unhashed) })
		})
	}
	root := entry{typ: typeDir, mode: recordedMode(&w.root.stat), mtime: w.root.stat.Mtim.Nano()}
	enc := newEncoder(manifest, s.header, format{modern: true, root: root})
	group.Go(func() error {
		s.estimate(owner, e)
		return nil
	})
	group.Go(func() error {
		defer stopEstimating()
		return s.collect(ctx, ordered, enc, bufio.NewWriterSize(stamps, 64<<10))
	})
	if err := group.Wait(); err != nil {
		return description{}, err
	}
	return enc.finish()
}

// estimate sets the totals of a scan that covers a whole directory and takes a while.
func (s *scanner) estimate(owner *account.Account, e *estimator) {
	if s.progress == nil || s.totals.Load() != nil || len(s.header.Include)+len(s.header.Exclude) > 0 {
		return
	}
	select {
	case <-e.ctx.Done():
	case <-time.After(estimateAfter):
		if as(owner, func() error { return e.add(e.root.fd, ".", true) }) == nil {
			s.totals.Store(&e.total)
		}
	}
}

func (s *scanner) produce(w *walker, ordered, unhashed chan<- *batch) error {
	var b *batch
	send := func(to chan<- *batch) error {
		select {
		case to <- b:
			return nil
		case <-w.ctx.Done():
			return w.ctx.Err()
		}
	}
	flush := func() error {
		if b == nil {
			return nil
		}
		defer func() { b = nil }()
		if b.unhashed == 0 {
			close(b.ready)
		} else if err := send(unhashed); err != nil {
			return err
		}
		return send(ordered)
	}
	w.emit = func(f found) error {
		if b == nil {
			b = batches.Get().(*batch)
			*b = batch{entries: b.entries[:0], ready: make(chan struct{})}
		}
		b.entries = append(b.entries, f)
		if f.unhashed {
			b.unhashed += f.size
		} else if f.isFile() {
			s.files.Add(1)
			s.bytes.Add(f.size)
		}
		if len(b.entries) == batchEntries || b.unhashed >= 4*PieceSize {
			return flush()
		}
		return nil
	}
	if err := w.run(); err != nil {
		return err
	}
	return flush()
}

func (s *scanner) hashBatches(ctx context.Context, root int, b *batch, more <-chan *batch) error {
	if s.quiet {
		store.Quietly()
	}
	s.hashed.Store(true)
	files := cursor{root: root}
	defer files.close()
	buf := make([]byte, PieceSize)
	for ; b != nil; b = <-more {
		for i := range b.entries {
			f := &b.entries[i]
			if !f.unhashed {
				continue
			}
			if err := s.hash(ctx, &files, f, buf); ctx.Err() != nil {
				return ctx.Err()
			} else if err != nil && (s.version != nil || !s.header.isDisposable(&f.entry)) {
				return readError(join(s.dir, f.path), err)
			} else if err != nil {
				f.typ = typeEnd
				f.flags = hidden
			}
		}
		close(b.ready)
	}
	return nil
}

// hash computes the digests of a file. It reads by path, and afterward verifies that it read the
// file that the walker saw, and that the file did not change.
func (s *scanner) hash(ctx context.Context, files *cursor, f *found, buf []byte) error {
	start := time.Now()
	fd, err := files.open(f.path, readFlags, 0)
	if err != nil {
		return err
	}
	defer closeFD(fd)
	for offset := int64(0); offset < f.size && ctx.Err() == nil; offset += PieceSize {
		block := buf[:min(PieceSize, f.size-offset)]
		if err := f.hashBlock(fd, block, offset); err != nil {
			return err
		}
		if f.isLarge() {
			f.blocks = append(f.blocks, f.digest[:]...)
		}
		s.bytes.Add(int64(len(block)))
	}
	if f.isLarge() {
		f.digest = store.Sum(f.blocks)
	}
	var st unix.Stat_t
	if err := fstat(fd, &st); err != nil {
		return err
	}
	if st.Dev != f.id.dev || st.Size != f.size || !isRegular(&st) || !f.stamp.sameContent(stampOf(&st)) {
		return unix.ENOENT
	}
	if f.stamp != stampOf(&st) || !settled(&st, start) {
		f.stamp = stamp{}
	}
	s.files.Add(1)
	return nil
}

func (s *scanner) collect(ctx context.Context, ordered <-chan *batch, enc *encoder, stamps *bufio.Writer) error {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	var b *batch
	for {
		next := ordered
		ready := (chan struct{})(nil)
		if b != nil {
			next = nil
			ready = b.ready
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
			s.report()
		case b = <-next:
			if b == nil {
				s.report()
				if err := s.compare(nil); err != nil {
					return err
				}
				return writeError("stat cache", errors.Join(stamps.Flush(), s.survey.Flush()))
			}
		case <-ready:
			if err := s.encode(b, enc, stamps); err != nil {
				return err
			}
			batches.Put(b)
			b = nil
		}
	}
}

func (s *scanner) encode(b *batch, enc *encoder, stamps *bufio.Writer) error {
	for i := range b.entries {
		f := &b.entries[i]
		if s.header.Kind == Dataset {
			s.survey.add(f)
		}
		if f.typ == typeEnd {
			continue
		}
		if s.version != nil && f.digest != f.expected {
			return &Error{Err: ErrChanged, Path: join(s.dir, f.path)}
		}
		if f.size > 0 && f.flags != 0 && len(s.volatile) < maxSavedFiles && s.header.isVolatile(f.path) {
			s.volatile = append(s.volatile, f.entry)
		}
		if f.shared && s.version == nil && s.expect == nil {
			s.findHardLink(f, enc.entries)
		}
		if err := s.compare(&f.entry); err != nil {
			return err
		}
		if err := enc.add(&f.entry); err != nil {
			return err
		}
		_, _ = stamps.Write(f.stamp[:]) // the error is sticky
	}
	return nil
}

var hashSeed = maphash.MakeSeed()

// findHardLink makes f, the entry at index, a further hard link if its file has occurred before.
func (s *scanner) findHardLink(f *found, index int64) {
	type file struct {
		id     fileID
		mode   uint32
		digest store.Digest
	}
	key := maphash.Comparable(hashSeed, file{f.id, f.mode, f.digest})
	if first, ok := s.firstNames[key]; ok {
		f.linkDistance = index - first
	} else {
		s.firstNames[key] = index
	}
}

// compare checks an entry, or with nil the end, against the expected manifest.
func (s *scanner) compare(e *entry) error {
	if s.expect == nil || (e != nil && s.header.isDisposable(e)) {
		return nil
	}
	var want entry
	more := s.expect.next(&want)
	for more && s.header.isDisposable(&want) {
		more = s.expect.next(&want)
	}
	switch {
	case s.expect.err != nil:
		return &Error{Err: ErrDamaged, Cause: fmt.Errorf("read the manifest: %w", s.expect.err)}
	case e == nil && more:
		return &Error{Err: ErrChanged, Path: join(s.dir, want.path)}
	case e != nil && !e.equal(&want):
		return &Error{Err: ErrChanged, Path: join(s.dir, e.path)}
	}
	return nil
}

func (s *scanner) report() {
	if s.progress == nil {
		return
	}
	p := Progress{Files: s.files.Load(), Bytes: s.bytes.Load()}
	if totals := s.totals.Load(); totals != nil {
		p.TotalFiles, p.TotalBytes = max(totals.TotalFiles, p.Files), max(totals.TotalBytes, p.Bytes)
	}
	s.progress(p)
}
