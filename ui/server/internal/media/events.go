package media

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unique"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// EventImage locates an image inside a TensorBoard event file.
type EventImage struct {
	file, ext    string
	tag          unique.Handle[string]
	position     int // among the images that were logged together
	step         int64
	offset, size int64
	written      time.Time
}

// path returns the name under which the image is served. It contains the image's byte range, so
// that any node can serve the image without an index.
func (e *EventImage) path() string {
	return fmt.Sprintf("%s/step%d_%d-%d%s", e.file, e.step, e.offset, e.size, e.ext)
}

// passingDir matches the directory names that differ between runs of one script: those with a date,
// and Lightning's versions.
var passingDir = regexp.MustCompile(`^version_\d+$|(\d\D*){6}`)

// stableEventDir is like stableDir for the directory of an event file.
func stableEventDir(dir string) string {
	return path.Join(".", path.Join(slices.DeleteFunc(strings.Split(dir, "/"), passingDir.MatchString)...))
}

var embeddedName = regexp.MustCompile(`^(.*\.tfevents\.[^/]*)/step-?\d+_(\d{1,18})-(\d{1,18})\.(?:png|jpg|gif)$`)

// Embedded is the byte range of an event file that the path of an image refers to.
type Embedded struct {
	File         string
	Offset, Size int64
	name         string
}

// ParseEmbedded parses the path of an image in an event file.
func ParseEmbedded(name string) (Embedded, bool) {
	m := embeddedName.FindStringSubmatch(name)
	if m == nil {
		return Embedded{}, false
	}
	e := Embedded{File: m[1], name: name}
	e.Offset, _ = strconv.ParseInt(m[2], 10, 64) // validated by the pattern
	e.Size, _ = strconv.ParseInt(m[3], 10, 64)
	return e, true
}

// In returns the image as a file. Closing it closes events, the open event file.
func (e Embedded) In(events *runs.Reader) (*runs.Reader, error) {
	if e.Offset+e.Size > events.Size {
		return nil, fmt.Errorf("read image: %w", fs.ErrNotExist)
	}
	content := io.NewSectionReader(events, e.Offset, e.Size)
	head := make([]byte, magicSize)
	if _, err := content.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read image: %w", err)
	}
	if imageExt(head) != path.Ext(e.name) {
		return nil, fmt.Errorf("read image: %w", fs.ErrNotExist)
	}
	return &runs.Reader{
		Path: e.name, Size: e.Size, Modified: events.Modified, Final: true,
		// The image does not change when the file grows.
		Version: fmt.Sprintf("%s.%x-%x", identity(events), e.Offset, e.Size),
		Content: struct {
			*io.SectionReader
			io.Closer
		}{content, events},
	}, nil
}

// identity returns the part of a file's version that changes only if the file is replaced.
func identity(f *runs.Reader) string {
	id, _, _ := strings.Cut(f.Version, ".")
	return id
}

const magicSize = 8

// imageExt returns the file extension for the first bytes of an image, or "" for other data.
func imageExt(head []byte) string {
	switch {
	case bytes.HasPrefix(head, []byte("\x89PNG\r\n\x1a\n")):
		return ".png"
	case bytes.HasPrefix(head, []byte("\xff\xd8\xff")):
		return ".jpg"
	case bytes.HasPrefix(head, []byte("GIF87a")), bytes.HasPrefix(head, []byte("GIF89a")):
		return ".gif"
	}
	return ""
}

// EventIndex lists the images of one event file. The zero value is an empty index.
type EventIndex struct {
	Images []EventImage

	identity string
	offset   int64     // of the next record
	seen     runs.File // as of the last complete scan
}

// Current reports whether a listed file is unchanged since it was last scanned to its end.
func (x *EventIndex) Current(f runs.File) bool {
	return x.seen.Size == f.Size && x.seen.Modified.Equal(f.Modified)
}

// Scan indexes the records that were appended to f since the last call, until the index has limit
// images. It skips over the images themselves. It returns false if it stopped at the deadline.
func (x *EventIndex) Scan(f *runs.Reader, limit int, deadline time.Time) (done bool, err error) {
	if x.identity != identity(f) || f.Size < x.offset {
		*x = EventIndex{identity: identity(f)}
	}
	w := &wire{file: f, limit: limit}
	for n := 1; len(x.Images) < limit; n++ {
		length, ok := formats.RecordLength(w.peek(x.offset, formats.RecordHead))
		if !ok {
			break
		}
		from := x.offset + formats.RecordHead
		if room := f.Size - from - formats.RecordTail; room < 0 || length > uint64(room) {
			break // still being written
		}
		images := w.event(x.Images, extent{from, from + int64(length)})
		if w.err != nil {
			break
		}
		x.Images = images
		x.offset = from + int64(length) + formats.RecordTail
		if n%16 == 0 && time.Now().After(deadline) {
			return false, nil
		}
	}
	if w.err != nil {
		return false, fmt.Errorf("read %s: %w", f.Path, w.err)
	}
	x.seen = f.File
	return true, nil
}

// Field numbers of TensorFlow's Event, Summary, Summary.Value, Summary.Image and TensorProto.
const (
	eventWall, eventStep, eventSummary = 1, 2, 5
	summaryValue                       = 1
	valueTag, valueImage, valueTensor  = 1, 4, 8
	imageEncoded, tensorStrings        = 4, 8
)

// Limits of an event file scan.
const (
	maxTag     = 256
	maxFields  = 1 << 20 // per record
	windowSize = 32 << 10
)

// extent is a byte range in a file.
type extent struct{ from, to int64 }

// wire decodes protocol buffers in place, through a small window on a file.
type wire struct {
	file   *runs.Reader
	limit  int // of images
	budget int // fields that may still be decoded in this record
	window []byte
	at     int64 // offset of window
	err    error
}

// peek returns n bytes, or fewer at the end of the file. They are valid until the next call.
func (w *wire) peek(at, n int64) []byte {
	n = min(n, w.file.Size-at)
	if n <= 0 || w.err != nil {
		return nil
	}
	if at < w.at || at+n > w.at+int64(len(w.window)) {
		size := int(min(windowSize, w.file.Size-at))
		w.window = slices.Grow(w.window[:0], size)[:size]
		w.at = at
		if _, w.err = io.ReadFull(io.NewSectionReader(w.file, at, int64(size)), w.window); w.err != nil {
			return nil
		}
	}
	return w.window[at-w.at:][:n]
}

// fields calls each with the number or the byte range of every field of a message, up to the first
// malformed one.
func (w *wire) fields(in extent, each func(num protowire.Number, value uint64, body extent)) {
	for ; in.from < in.to && w.budget > 0; w.budget-- {
		size := in.to - in.from
		h, ok := formats.ReadFieldHead(w.peek(in.from, min(size, 2*binary.MaxVarintLen64)), size)
		if !ok {
			return
		}
		each(h.Number, h.Value, extent{in.from + h.From, in.from + h.To})
		in.from += h.To
	}
}

// event appends the images of an Event to list.
func (w *wire) event(list []EventImage, in extent) []EventImage {
	w.budget = maxFields
	first := len(list)
	step := int64(0)
	written := w.file.Modified
	w.fields(in, func(num protowire.Number, value uint64, body extent) {
		switch num {
		case eventWall:
			if wall := math.Float64frombits(value); wall > 0 && wall < 1e11 {
				written = time.UnixMicro(int64(wall * 1e6)).UTC()
			}
		case eventStep:
			step = int64(value)
		case eventSummary:
			w.fields(body, func(num protowire.Number, _ uint64, body extent) {
				if num == summaryValue {
					list = w.value(list, body)
				}
			})
		}
	})
	for i := first; i < len(list); i++ {
		list[i].step = step
		list[i].written = written
	}
	return list
}

// value appends the images of a Summary.Value to list. PyTorch writes one Image message. TensorFlow
// 2 writes a tensor of strings: the width, the height, and then the images.
func (w *wire) value(list []EventImage, in extent) []EventImage {
	first := len(list)
	tag := extent{}
	images := func(in extent, field protowire.Number) {
		w.fields(in, func(num protowire.Number, _ uint64, body extent) {
			size := body.to - body.from
			if num != field || size < magicSize || len(list) >= w.limit {
				return
			}
			if ext := imageExt(w.peek(body.from, magicSize)); ext != "" {
				list = append(list, EventImage{file: w.file.Path, ext: ext, position: len(list) - first, offset: body.from, size: size})
			}
		})
	}
	w.fields(in, func(num protowire.Number, _ uint64, body extent) {
		switch num {
		case valueTag:
			tag = body
		case valueImage:
			images(body, imageEncoded)
		case valueTensor:
			images(body, tensorStrings)
		}
	})
	if len(list) > first {
		name := unique.Make(strings.ToValidUTF8(string(w.peek(tag.from, min(tag.to-tag.from, maxTag))), "\ufffd"))
		for i := first; i < len(list); i++ {
			list[i].tag = name
		}
	}
	return list
}
