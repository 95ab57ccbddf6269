package trees

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// A survey lists how a dataset's original differs from its manifest, as notes in the manifest's
// order. Every scan and check writes one, so that View need not examine the files.

const (
	surveyFile = "survey2" // the number is that of its format
	maxParts   = 2000
	maxAdded   = 10 // the length of View.Added
)

type flags byte

const (
	watched  flags = 1 << iota // the survey is outdated once the stamp changes
	hidden                     // not part of the version
	added                      // hidden, and neither omitted nor volatile
	altered                    // has another mode or time
	replaced                   // must be made from the manifest or the saved content
	external                   // a file that must be copied from elsewhere
	mounted                    // a directory that needs its own Part
	private                    // the first entry that not every account can read
)

// difference is what a survey says about a path.
type difference struct {
	flags flags
	uid   uint32
	real  string // absolute, without links; for watched, external and mounted
	seen  stamp  // for watched
}

func (d *difference) watch(real string, st *unix.Stat_t) {
	d.flags |= watched
	d.real = real
	if settled(st, time.Now()) {
		d.seen = stampOf(st)
	}
}

// differs reports whether a path needs a patch where the files of owner appear as the run's.
func (d *difference) differs(owner uint32) bool {
	return d.flags&^(watched|private) != 0 || d.uid != owner
}

type note struct {
	difference
	path string
	room int64
}

type surveyWriter struct {
	*bufio.Writer
	uid uint32 // of the root, and of all entries without a note
}

func (w surveyWriter) add(f *found) {
	if f.flags == 0 && f.uid == w.uid {
		return
	}
	b := appendString(appendString(append(w.AvailableBuffer(), byte(f.flags)), f.path), f.real)
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(f.uid)), uint64(f.room()))
	_, _ = w.Write(append(b, f.seen[:]...)) // the error is sticky
}

// nextNote is like next, for a survey.
func (d *decoder) nextNote(n *note) bool {
	if _, err := d.in.Peek(1); errors.Is(err, io.EOF) {
		return false
	}
	text := func() string { return string(d.bytes(int(d.number(math.MaxUint16)))) } // may exceed maxPath
	n.flags = flags(d.byte())
	n.path = text()
	n.real = text()
	n.uid = uint32(d.number(math.MaxUint32))
	n.room = int64(d.number(maxFileSize))
	n.seen = stamp(d.bytes(len(n.seen)))
	return d.err == nil
}

// survey is the summary of a survey. That of a copy has no file.
type survey struct {
	file       *os.File
	dir        string
	uid        uint32 // the owner of the entries without a note
	mainOwner  uint32 // the owner of most files
	private    bool   // not every account can read all of it
	differs    bool   // even uid needs a patch
	digest     ID     // of all that a patch depends on
	room       int64  // for the external files
	added      []string
	addedCount int
	outdated   bool
}

func (s *survey) close() {
	if s.file != nil {
		s.file.Close()
	}
}

func (s *survey) notes() *decoder {
	if s.file == nil {
		return decoderAt(strings.NewReader(""), position{})
	}
	return decoderAt(s.file, position{})
}

// surveyCopy returns the survey of t's copy, whose differences the builder finds by itself.
func surveyCopy(t *tree) (*survey, error) {
	s := &survey{dir: t.path(copyDir), uid: uint32(os.Geteuid()), differs: t.unusual || fsutil.Lexists(t.path(retimedFile))}
	s.mainOwner = s.uid
	var st unix.Stat_t
	err := unix.Stat(s.dir, &st)
	binary.BigEndian.PutUint64(s.digest[:], uint64(st.Mtim.Nano())) // when it was sealed
	return s, err
}

// keepSurvey stores the survey of a scan that matches t's manifest.
func (c *Cache) keepSurvey(t *tree, found *scanned) {
	if t.Kind != Dataset {
		return
	}
	path := filepath.Join(c.viewsOf(t), surveyFile)
	if err := errors.Join(os.MkdirAll(c.viewsOf(t), 0o700), os.Rename(found.survey.Name(), path)); err != nil {
		c.logger.Warn("failed to save the survey of a dataset", "error", errors.Join(err, os.RemoveAll(path)))
	}
}

// currentSurvey returns the last survey of t's original. If a directory or a volatile file has
// changed since, it checks the original first.
func (c *Cache) currentSurvey(ctx context.Context, t *tree, owner *account.Account, progress func()) (*survey, error) {
	c.mu.Lock()
	original := t.original
	c.mu.Unlock()
	if original.dir == "" {
		return nil, &Error{Err: ErrChanged}
	}
	if s, err := c.openSurvey(t, owner, progress); err == nil {
		if !s.outdated && s.dir == original.real {
			return s, nil
		}
		s.close()
	}
	var last Progress
	same, err := c.Adopt(ctx, t.ID, original.dir, func(p Progress) {
		if p != last {
			last = p
			progress()
		}
	})
	if err != nil {
		return nil, err
	} else if !same {
		return nil, &Error{Err: ErrChanged}
	}
	return c.openSurvey(t, owner, progress)
}

func (c *Cache) openSurvey(t *tree, owner *account.Account, progress func()) (*survey, error) {
	f, err := os.Open(filepath.Join(c.viewsOf(t), surveyFile))
	if err != nil {
		return nil, err
	}
	s := &survey{file: f}
	if err := as(owner, func() error { return s.summarize(t.Files, progress) }); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *survey) summarize(files int64, progress func()) error {
	notes := s.notes()
	sum := newStreamHash()
	owned := map[uint32]int64{}
	for n := new(note); notes.nextNote(n); progress() {
		if n.flags&watched != 0 && !s.outdated {
			var st unix.Stat_t
			s.outdated = lstatAt(unix.AT_FDCWD, n.real, &st) != nil || stampOf(&st) != n.seen
		}
		s.private = s.private || n.flags&private != 0
		switch {
		case n.path == "":
			s.dir = n.real
			s.uid = n.uid
			s.mainOwner = n.uid
		case !n.differs(s.uid):
			continue
		default:
			s.differs = true
		}
		if n.uid != s.uid && n.flags&(hidden|replaced) == 0 { // the top may be root's mount point
			if owned[n.uid]++; owned[n.uid] > files/2 {
				s.mainOwner = n.uid
			}
		}
		sum.add(appendString(appendString(binary.AppendUvarint([]byte{byte(n.flags)}, uint64(n.uid)), n.path), n.real))
		if n.flags&external != 0 {
			s.room += n.room + fileOverhead
		}
		if n.flags&added != 0 {
			s.addedCount++
			s.added = append(s.added, n.path)[:min(s.addedCount, maxAdded)]
		}
	}
	s.digest = sum.digest()
	return notes.err
}

// mountPoints returns the directory and name of each mount point. Device numbers do not reveal bind
// mounts.
func mountPoints() map[[2]string]bool {
	mounts, _ := proc.Self.Mounts() // without /proc, the guard fails
	points := map[[2]string]bool{}
	for _, m := range mounts {
		points[[2]string{filepath.Dir(m.Point), filepath.Base(m.Point)}] = true
	}
	return points
}
