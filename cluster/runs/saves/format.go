package saves

import (
	"archive/zip"
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// Format is what the structure of a file reveals about whether it was written to its end.
type Format int

// The results of Check.
const (
	Unknown Format = iota
	Whole
	Torn
)

// maxParsed is the size in bytes of the largest header or JSON file that Check reads.
const maxParsed = 32 << 20

var zipMagic = []byte("PK\x03\x04")

// Check examines the structure of a file without reading its tensors. It returns Torn only if the
// file certainly ends early, and Unknown for an empty file or after a read error.
func Check(name string, from io.ReaderAt, size int64) Format {
	r := &checkedReader{from: from}
	format := check(name, io.NewSectionReader(r, 0, size))
	if r.failed {
		return Unknown
	}
	return format
}

// checkedReader remembers read errors, so that they are not mistaken for damage.
type checkedReader struct {
	from   io.ReaderAt
	failed bool
}

func (r *checkedReader) ReadAt(p []byte, at int64) (int, error) {
	n, err := r.from.ReadAt(p, at)
	r.failed = r.failed || n < len(p)
	return n, err
}

func check(name string, f *io.SectionReader) Format {
	head := bytesAt(f, 0, 16)
	switch {
	case len(head) == 0, hasExt(name, ".distcp"): // a series of records, indexed in another file
		return Unknown
	case hasExt(name, ".safetensors") && len(head) > 8 && head[8] == '{':
		return checkSafetensors(f, binary.LittleEndian.Uint64(head))
	case bytes.HasPrefix(head, zipMagic) && (MayHoldProgress(name) || hasExt(name, ".zip")):
		return checkZip(f)
	case bytes.HasPrefix(head, []byte("\x93NUMPY\x01\x00")) && len(head) >= 10:
		return checkNumpy(f, int64(binary.LittleEndian.Uint16(head[8:])))
	case bytes.HasPrefix(head, []byte("\x89PNG")):
		return checkPNG(f)
	case startsPickle(head) && MayHoldProgress(name):
		return checkPickle(f)
	case hasExt(name, ".json") && (head[0] == '{' || head[0] == '[') && f.Size() <= maxParsed:
		return checkJSON(f)
	}
	return Unknown
}

// IsSerialized reports whether a file begins like those of torch.save, pickle or numpy.savez.
func IsSerialized(head []byte) bool { return bytes.HasPrefix(head, zipMagic) || startsPickle(head) }

func wholeIf(whole bool) Format {
	if whole {
		return Whole
	}
	return Torn
}

// bytesAt returns up to n bytes. The caller of check notices read errors.
func bytesAt(f *io.SectionReader, at, n int64) []byte {
	p := make([]byte, max(0, min(n, f.Size()-at)))
	read, _ := f.ReadAt(p, at)
	return p[:read]
}

// checkZip also verifies that an archive of torch.save has all its tensors: after an exception,
// such as one from a signal handler, PyTorch ends the archive properly without them. Other writers
// do the same, and their archives cannot be verified.
func checkZip(f *io.SectionReader) Format {
	z, err := zip.NewReader(f, f.Size())
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) {
		// With a whole end record, it may be several archives in a row.
		const endRecord, longestEnd = 22, 22 + 1<<16
		tail := bytesAt(f, max(0, f.Size()-longestEnd), longestEnd)
		if at := bytes.Index(tail, []byte("PK\x05\x06")); at >= 0 && at+endRecord <= len(tail) {
			return Unknown
		}
		return Torn
	}
	var index *zip.File
	has := map[string]bool{}
	for _, member := range z.File {
		has[member.Name] = true
		if path.Base(member.Name) == "data.pkl" && strings.Count(member.Name, "/") == 1 {
			index = member
		}
	}
	packaged := index != nil && has[path.Dir(index.Name)+"/.data/extern_modules"] // torch.package
	if index == nil || packaged || index.Method != zip.Store {
		return Unknown
	}
	at, err := index.DataOffset()
	if err != nil {
		return Unknown
	}
	format := Whole
	walkPickle(io.NewSectionReader(f, at, int64(index.CompressedSize64)), func(key string) {
		if !has[path.Dir(index.Name)+"/data/"+key] {
			format = Torn
		}
	})
	return format
}

// checkPNG follows the chunks of an image, because other data may come after the last one.
func checkPNG(f *io.SectionReader) Format {
	const signature, framing, maxChunks = 8, 12, 10_000
	at := int64(signature)
	for range maxChunks {
		chunk := bytesAt(f, at, framing)
		if len(chunk) < framing {
			return Torn
		}
		if string(chunk[4:8]) == "IEND" {
			return Whole
		}
		at += framing + int64(binary.BigEndian.Uint32(chunk))
	}
	return Unknown
}

func checkSafetensors(f *io.SectionReader, header uint64) Format {
	if header > maxParsed {
		return Unknown
	}
	start := 8 + int64(header)
	if f.Size() < start {
		return Torn
	}
	var tensors map[string]struct {
		Offsets [2]int64 `json:"data_offsets"`
	}
	if json.Unmarshal(bytesAt(f, 8, int64(header)), &tensors) != nil {
		return Unknown
	}
	end := int64(0)
	for _, t := range tensors {
		end = max(end, t.Offsets[1])
	}
	return wholeIf(f.Size()-start >= end)
}

var numpyHeader = regexp.MustCompile(`'descr': '[<>|=][biufc](\d+)'.*'shape': \(([\d, ]*)\)`)

func checkNumpy(f *io.SectionReader, header int64) Format {
	if f.Size() < 10+header {
		return Torn
	}
	m := numpyHeader.FindStringSubmatch(string(bytesAt(f, 10, header)))
	if m == nil {
		return Unknown
	}
	size := 1.0
	for factor := range strings.FieldsSeq(m[1] + " " + strings.ReplaceAll(m[2], ",", " ")) {
		n, _ := strconv.ParseFloat(factor, 64) // only digits
		size *= n
	}
	return wholeIf(float64(f.Size()-10-header) >= size)
}

// checkJSON only balances brackets, because Python writes NaN, and some logs have a value per line.
func checkJSON(f *io.SectionReader) Format {
	depth := 0
	quoted := false
	escaped := false
	for in := bufio.NewReader(f); ; {
		c, err := in.ReadByte()
		switch {
		case err != nil:
			return wholeIf(depth <= 0)
		case escaped:
			escaped = false
		case quoted:
			escaped = c == '\\'
			quoted = c != '"'
		case c == '"':
			quoted = true
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		case strings.IndexByte(" \t\r\n,:+-.0123456789E true false null NaN Infinity", c) < 0:
			return Unknown // not JSON, so its brackets need not balance
		}
	}
}
