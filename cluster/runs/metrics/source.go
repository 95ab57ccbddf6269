package metrics

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"path"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm/message"
)

// outputFile is the file name that represents a run's output.
const outputFile = "output"

const (
	// maxPrinted is the number of output bytes scanned for metrics.
	maxPrinted = 512 << 20
	// printedStep is the number of bytes that one update scans of a running attempt's output.
	printedStep = 8 << 20
)

// source is one metrics file and how far it has been read. It is stored next to the columns.
type source struct {
	File string `json:"file"` // below the run directory
	// Identity stays the same until another file replaces this one.
	Identity string `json:"identity"`
	Offset   int64  `json:"offset"` // bytes read
	// Size and Mtime are from the last poll. If both are the same, the file is unchanged.
	Size  int64 `json:"size"`
	Mtime int64 `json:"mtime"` // ns since 1970
	// Head and Tail are checksums of the first bytes and of the last ones before Offset. If they
	// change, the file was rewritten and is read from its beginning.
	Head uint32 `json:"head"`
	Tail uint32 `json:"tail"`
	// Keys are its series, with the numbers of their columns.
	Keys    []key `json:"keys,omitempty"`
	Dropped int   `json:"dropped,omitempty"`
	// Kind, Rows and Notes are findings of the reader. Grown counts the polls that found more rows
	// than the one before.
	Kind  formats.Kind   `json:"kind,omitempty"`
	Rows  int            `json:"rows,omitempty"`
	Notes []formats.Note `json:"notes,omitempty"`
	Grown int            `json:"grown,omitempty"`
	// Complete is set if the last line was read although it had no newline.
	Complete bool `json:"complete,omitempty"`
	// Document is the result of endsDocument.
	Document bool `json:"document,omitempty"`
	// FromZero is set if the output counts epochs from 0.
	FromZero bool `json:"from_zero,omitempty"`
	// Earlier is what was known when the output was read. The next five are formats.Findings.
	Earlier       printed.Earlier `json:"earlier,omitzero"`
	Forms         []string        `json:"forms,omitempty"`
	Mistaken      []string        `json:"mistaken,omitempty"`
	OnlyEvaluates bool            `json:"only_evaluates,omitempty"`
	Placed        bool            `json:"placed,omitempty"`
	Strides       formats.Strides `json:"strides,omitzero"`
	// Purge is the step from which this event file supersedes the earlier ones of its directory.
	Purge *float64 `json:"purge,omitempty"`
	// Replaced is set once an inherited file was seen with fewer rows than it came with. All its
	// rows are then the attempt's, even if they turn out the same.
	Replaced bool   `json:"replaced,omitempty"`
	Passes   []Pass `json:"passes,omitempty"`
	// Repeats and Seeds are as in formats.Findings.
	Repeats bool      `json:"repeats,omitempty"`
	Seeds   []float64 `json:"seeds,omitempty"`

	finder    passFinder
	longest   *source // an earlier version of the file with more rows, or nil
	section   Section // of a metrics file
	points    int64   // the number that were read, apart from inherited ones
	lineStart int64   // the offset of line
	stamped   bool    // marks has the time of each line

	// findings and purge wait for publish, because files are read without Run.mu.
	findings *formats.Findings
	purge    *float64

	reader  formats.Reader
	line    formats.OutputLine // of the output, the one being read
	mlflow  *storeReader       // instead of reader
	rest    time.Time          // the earliest time to read the whole file again
	pending map[string][]formats.Point
	marks   []mark                 // of the file, in order
	seen    []sighted              // at the marks that were read
	step    float64                // of the latest point
	waiting int                    // points in pending
	skip    map[string]runs.Prefix // inherited points that are still to be dropped, by series
	// inherited is the size that the file came with, if the attempt appends to it.
	inherited int64
}

// key is one series of a file.
type key struct {
	Name   string `json:"name"`
	Column int    `json:"column"`
	N      int64  `json:"n"`
	// Checksum is that of the column.
	Checksum uint32 `json:"checksum"`
	// All is the whole series in one bucket, for lists of runs.
	All savedBucket `json:"all"`
	// Head holds the first values, by which the series is recognized in other files.
	Head head `json:"head,omitempty"`
	// Trail records at which steps the values are finite.
	Trail trail `json:"trail"`
	// Unsorted is set if its steps ever decrease, and Erratic if its epochs do or are sometimes
	// unknown. Either rules out a binary search. They ignore the end of the Unplaced points.
	Unsorted bool `json:"unsorted,omitempty"`
	Erratic  bool `json:"erratic,omitempty"`
	// Stepped is set if a step after those points is ever something other than a position in
	// epochs.
	Stepped bool `json:"stepped,omitempty"`
	// Counter is the Point.counter that all of its points have, or "".
	Counter string `json:"counter,omitempty"`
	// Unplaced is the number of points with such a counter before the first one with a position.
	Unplaced int64 `json:"unplaced,omitempty"`
	// MinLine and MaxLine are the lines of the output that first had the extremes.
	MinLine formats.OutputLine `json:"min_line,omitzero"`
	MaxLine formats.OutputLine `json:"max_line,omitzero"`

	epoch float64 // of the last point
}

func newSource(name string) *source {
	s := &source{File: name, reader: formats.NewReader(name), pending: map[string][]formats.Point{}, step: math.NaN()}
	s.finder.known = map[string]int{}
	return s
}

// epochsKey is the series of the epochs that the output names. It is never listed.
const epochsKey = "\x00epochs"

// key returns the series with a name, and adds it if it is new.
func (s *source) key(name string) *key {
	i := slices.IndexFunc(s.Keys, func(k key) bool { return k.Name == name })
	if i < 0 {
		i = len(s.Keys)
		s.Keys = append(s.Keys, key{Name: name})
	}
	return &s.Keys[i]
}

// sum adds points to the summary of the series.
func (k *key) sum(points []formats.Point) {
	for _, p := range points {
		k.noteLine(p)
		switch b := bucketOf(p); {
		case k.N == 0:
			k.All.Bucket = b
			k.Counter = p.Counter
		case p.Counter == "" && k.Counter != "":
			k.Counter = ""
			k.Unplaced = k.N
			k.Stepped = false
			k.All.add(&b)
		default:
			if p.Counter != k.Counter {
				k.Counter = ""
			}
			k.Unsorted = k.Unsorted || p.Step < k.All.To
			k.Erratic = k.Erratic || p.Epoch < k.epoch || math.IsNaN(p.Epoch) != math.IsNaN(k.epoch)
			k.All.add(&b)
		}
		k.Stepped = k.Stepped || math.IsNaN(p.Epoch) || math.Abs(p.Step-p.Epoch) > 1
		k.N++
		k.epoch = p.Epoch
		k.Head.see(p.Value)
		k.Trail.see(p)
	}
}

// savedBucket is a bucket that is saved as a column's record, because JSON cannot represent NaN and
// the infinities.
type savedBucket struct{ Bucket }

// MarshalText returns the record in base64.
func (b savedBucket) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, putBucket(nil, &b.Bucket)), nil
}

// UnmarshalText parses the output of MarshalText.
func (b *savedBucket) UnmarshalText(text []byte) error {
	record, err := base64.StdEncoding.DecodeString(string(text))
	if err != nil || len(record) != bucketSize {
		return fmt.Errorf("%w: a series' summary of %d bytes", errDamaged, len(record))
	}
	b.Bucket = getBucket(record)
	return nil
}

const (
	// probeSize is how many bytes the checksums cover.
	probeSize = 4 << 10
	// alwaysWhole is the size up to which a changed file is read from its beginning. cvlab-kit
	// rewrites its table for each row and fills in earlier cells, which the two checksums would
	// miss.
	alwaysWhole = 1 << 20
	// maxWaiting is how many points are held before they are stored.
	maxWaiting = 1 << 16
)

// continues reports whether the file still begins with what was read of it.
func (s *source) continues(f *runs.Reader, identity string) bool {
	if s.Offset == 0 || s.reader == nil || s.Document || s.Identity != identity || f.Size < s.Offset || f.Size <= alwaysWhole {
		return false
	}
	head, tail, err := probe(f, s.Offset)
	return err == nil && head == s.Head && tail == s.Tail
}

// endsDocument reports whether a small file ends like JSON that json.dump has written. Waiting for
// a newline would hide its values until the end of the run.
func endsDocument(name string, f *runs.Reader) bool {
	if path.Ext(name) != ".json" || f.Size == 0 || f.Size > alwaysWhole {
		return false
	}
	var last [1]byte
	_, _ = f.ReadAt(last[:], f.Size-1) // reading the file reports the error
	return last[0] == '}' || last[0] == ']'
}

// probe returns the checksums of the first bytes and of those before offset.
func probe(f io.ReaderAt, offset int64) (head, tail uint32, err error) {
	n := min(offset, probeSize)
	if n == 0 { // reading an empty file returns EOF even for zero bytes
		return 0, 0, nil
	}
	b := make([]byte, n)
	if _, err := f.ReadAt(b, 0); err != nil {
		return 0, 0, fmt.Errorf("read metrics: %w", err)
	}
	head = crc32.ChecksumIEEE(b)
	if _, err := f.ReadAt(b, offset-n); err != nil {
		return 0, 0, fmt.Errorf("read metrics: %w", err)
	}
	return head, crc32.ChecksumIEEE(b), nil
}

// read parses the new bytes of the file up to size, and calls store after each batch of points. If
// the file is complete, it also parses a last line without a newline.
func (s *source) read(f io.ReaderAt, size int64, complete bool, store func(*source) error) error {
	buf := make([]byte, min(formats.PieceSize, max(size-s.Offset, 0)))
	sink := s.add
	for s.Offset < size {
		n, err := f.ReadAt(buf[:min(int64(len(buf)), size-s.Offset)], s.Offset)
		if n == 0 {
			if errors.Is(err, io.EOF) {
				break // the file was truncated, which the next poll notices
			}
			return fmt.Errorf("read metrics: %w", err)
		}
		s.feedMarked(buf[:n], sink)
		if s.reader.Told().Kind == formats.KindThings {
			s.Offset = size // the rest has no curves either
		}
		if s.waiting >= maxWaiting {
			if err := store(s); err != nil {
				return err
			}
		}
	}
	if complete {
		s.reader.Flush(sink)
	}
	findings := s.reader.Told()
	findings.OnlyEvaluates = complete && findings.OnlyEvaluates
	findings.Notes = append(slices.Clip(findings.Notes), s.leftOut(findings)...)
	s.findings = &findings
	return store(s)
}

// publish sets the fields that others read from what the reader has found. It needs Run.mu.
func (s *source) publish() {
	s.Purge = cmp.Or(s.purge, s.Purge)
	findings := s.findings
	if findings == nil {
		return
	}
	s.FromZero = findings.FromZero
	s.Forms = findings.Forms
	s.Mistaken = findings.Mistaken
	s.Placed = findings.Placed
	s.Strides = findings.Strides
	s.Repeats = findings.Repeats
	s.Seeds = findings.Seeds
	s.OnlyEvaluates = findings.OnlyEvaluates
	s.Kind = findings.Kind
	s.Rows = findings.Rows
	s.Notes = findings.Notes
	s.Dropped = findings.Dropped
	s.findings = nil
}

// add takes a point from the reader.
func (s *source) add(name string, p formats.Point) {
	if name == formats.PurgeKey {
		s.purge = new(p.Step)
		return
	}
	if left := s.skip[name].Values; left > 0 {
		s.skip[name] = runs.Prefix{Values: left - 1}
		return
	}
	s.points++
	if s.points <= s.section.Skip || (s.section.Limit > 0 && s.points > s.section.Limit) {
		return
	}
	if s.stamped && len(s.marks) > 0 {
		p.Wall = s.marks[0].at
	}
	p.Line = s.line
	s.step = p.Step
	s.finder.add(name, &p, s.lineStart)
	s.pending[name] = append(s.pending[name], p)
	s.waiting++
}

// feedMarked passes the next bytes to the reader in pieces that end at the marks, so that each
// point gets the time of the first mark after it.
func (s *source) feedMarked(data []byte, sink formats.Sink) {
	for len(data) > 0 {
		for len(s.marks) > 0 && s.marks[0].end <= s.Offset {
			s.marks = s.marks[1:]
		}
		n := int64(len(data))
		if s.Offset < s.inherited {
			n = min(n, s.inherited-s.Offset)
		} else if r, is := s.reader.(formats.Restarter); is && s.inherited > 0 {
			r.Restart()
			s.inherited = 0
		}
		reachesMark := len(s.marks) > 0 && s.marks[0].end <= s.Offset+n
		if reachesMark {
			n = s.marks[0].end - s.Offset
		}
		s.feed(data[:n], sink)
		s.Offset += n
		data = data[n:]
		if reachesMark && !s.stamped && formats.Finite(s.step) {
			s.seen = append(s.seen, sighted{Step: s.step, At: s.marks[0].at})
		}
	}
}

// readPrinted reads a run's output in steps, because it may be endless: one step while the attempt
// runs, and afterwards as many as ctx allows. The next call continues from there.
func (s *source) readPrinted(ctx context.Context, f *runs.Reader, complete bool, store func(*source) error) error {
	end := min(f.Size, maxPrinted)
	for {
		to := min(end, s.Offset+printedStep)
		err := s.read(f, to, complete && to == end, store)
		if err != nil || s.Offset != to || to == end || !complete || ctx.Err() != nil {
			return err
		}
	}
}

// leftOut returns notes about the parts of the file that exceed a limit and were not read.
func (s *source) leftOut(t formats.Findings) (list []formats.Note) {
	if t.Dropped > 0 {
		most := formats.MaxKeys
		if s.File == outputFile {
			most = printed.MaxSeries
		}
		list = append(list, formats.Note{Text: message.New("metrics.too_many_series", "file", s.File, "limit", most, "length", formats.MaxKey)})
	}
	if t.Long > 0 {
		list = append(list, formats.Note{Text: message.New("metrics.long_lines", "file", s.File, "lines", t.Long, "limit", formats.MaxLine>>20)})
	}
	if s.File == outputFile && s.Offset >= maxPrinted {
		list = append(list, formats.Note{Text: message.New("metrics.output_long", "limit", maxPrinted>>20)})
	}
	return list
}

// grownEnough is how many polls must find more rows in a table without a step before it counts as a
// log.
const grownEnough = 2

// drawn reports whether the file's series are curves.
func (s *source) drawn() bool {
	return s.Kind == formats.KindCurves || (s.Kind == formats.KindMaybe && s.Grown >= grownEnough)
}
