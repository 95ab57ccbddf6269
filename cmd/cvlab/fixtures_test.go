//go:build full

package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// The identity under which testdata/genreleased.py runs a release.
const (
	fixtureMachineID = "0123456789abcdef0123456789abcdef"
	fixtureBootID    = "00000000-0000-4000-8000-000000000001"
)

// Signatures of compressed data.
const (
	gzipMagic = "\x1f\x8b\x08"
	zstdMagic = "\x28\xb5\x2f\xfd"
)

const jsonString = `"(?:[^"\\]|\\.)*"`

var (
	// ownVariable matches the variables that cvlab, a login shell or the generator sets.
	ownVariable = regexp.MustCompile(`^((CVLAB|PET|EXAMPLE)_\w+|CUDA_(VISIBLE_DEVICES|DEVICE_ORDER)|` +
		`MASTER_(ADDR|PORT)|PYTHON(PATH|UNBUFFERED)|GIT_OPTIONAL_LOCKS|UV_PROJECT_ENVIRONMENT|` +
		`(MKL|NUMEXPR|OMP|OPENBLAS)_NUM_THREADS|CONDA_(DEFAULT_ENV|PREFIX|SHLVL)|WANDB_RUN_GROUP|` +
		`BASH_ENV|SCREENDIR|SLURMD?_\w+|TMUX_TMPDIR|TORCH_EXTENSIONS_DIR|ZDOTDIR|` +
		`HOME|LANG|LOGNAME|PATH|PWD|SHELL|SHLVL|USER|_)$`)
	// An environment is stored as a JSON list of NAME=VALUE, or as an object.
	envField = regexp.MustCompile(`"env":\s*[\[{]((?:\s*` + jsonString + `\s*[:,]?)*)`)
	envName  = regexp.MustCompile(`"([^"=]+)(?:=(?:[^"\\]|\\.)*"|":\s*` + jsonString + `)`)
	// assignment matches a variable in text, such as the output of env(1).
	assignment = regexp.MustCompile(`(?m)(?:^|["\x00]|\\n)([A-Z][A-Z0-9_]{3,}|[a-z]+_proxy)=[^="]`)
	homePath   = regexp.MustCompile(`(?:^|[^\w.-]|\\[nt])(/(?:home/|Users/|root\b)[\w./-]*)`)
	machineIDs = regexp.MustCompile(`"(?:machine_id|boot_id|boot)":\s*"([^"]+)"`)
	// pythonPackage matches a line of the list that a run records.
	pythonPackage = regexp.MustCompile(`(?m)^([\w.-]+)==\d`)
	// snappyBody matches the body of a compressed log entry.
	snappyBody = regexp.MustCompile(`"snappy":"([A-Za-z0-9+/=]+)"`)
)

// fixtureScan searches files, including their packed contents, for traces of a real machine.
type fixtureScan struct {
	found    []string
	unpacked map[string]int // by format
	seen     map[[sha256.Size]byte]bool
}

func newFixtureScan() *fixtureScan {
	return &fixtureScan{unpacked: map[string]int{}, seen: map[[sha256.Size]byte]bool{}}
}

func (s *fixtureScan) report(name, format string, args ...any) {
	s.found = append(s.found, name+": "+fmt.Sprintf(format, args...))
}

func (s *fixtureScan) file(name string, data []byte) {
	// Many attempts have the same checkpoints, which are slow to search.
	sum := sha256.Sum256(data)
	if s.seen[sum] {
		return
	}
	s.seen[sum] = true
	switch {
	case bytes.HasPrefix(data, []byte(gzipMagic)):
		r, err := gzip.NewReader(bytes.NewReader(data))
		if err == nil {
			data, err = io.ReadAll(r)
		}
		s.packed("gzip", name, data, err)
	case len(data) > 262 && string(data[257:262]) == "ustar":
		s.tar(name, data)
	case bytes.HasPrefix(data, []byte("\xfd7zXZ")), bytes.HasPrefix(data, []byte("PK\x03\x04")):
		s.report(name, "this archive cannot be searched: use tar and gzip")
	default:
		s.text(name, data)
		s.embedded(name, data)
	}
}

func (s *fixtureScan) packed(format, name string, data []byte, err error) {
	if err != nil {
		s.report(name, "unpack %s: %v", format, err)
	}
	s.unpacked[format]++
	s.file(name+" ("+format+")", data)
}

func (s *fixtureScan) tar(name string, data []byte) {
	for r := tar.NewReader(bytes.NewReader(data)); ; {
		h, err := r.Next()
		if err != nil {
			if !errors.Is(err, io.EOF) {
				s.report(name, "unpack tar: %v", err)
			}
			return
		}
		if h.Size > 4<<20 {
			s.report(name, "%s has %d bytes: leave it out", h.Name, h.Size)
			continue
		}
		s.text(name, []byte(h.Name+"\n"+h.Linkname))
		content, err := io.ReadAll(r)
		s.packed("tar", name+" "+h.Name, content, err)
	}
}

// embedded unpacks the log entries in raft.db and the journal, and the chunks in archive packs.
func (s *fixtureScan) embedded(name string, data []byte) {
	for _, m := range snappyBody.FindAllSubmatch(data, -1) {
		body, err := base64.StdEncoding.AppendDecode(nil, m[1])
		if err == nil {
			body, err = s2.Decode(nil, body)
		}
		s.packed("snappy", name, body, err)
	}
	for rest := data; ; rest = rest[len(zstdMagic):] {
		i := bytes.Index(rest, []byte(zstdMagic))
		if i < 0 {
			return
		}
		rest = rest[i:]
		r, err := zstd.NewReader(bytes.NewReader(rest), zstd.WithDecoderConcurrency(1))
		if err != nil {
			s.report(name, "unpack zstd: %v", err)
			return
		}
		chunk, err := io.ReadAll(r)
		r.Close()
		if len(chunk) > 0 {
			err = nil // other data follows the frame
		}
		s.packed("zstd", name, chunk, err)
	}
}

func (s *fixtureScan) text(name string, data []byte) {
	variables := assignment.FindAllSubmatch(data, -1)
	for _, env := range envField.FindAllSubmatch(data, -1) {
		variables = append(variables, envName.FindAllSubmatch(env[1], -1)...)
	}
	for _, m := range variables {
		if !ownVariable.Match(m[1]) {
			s.report(name, "foreign variable %s", m[1])
		}
	}
	for _, m := range homePath.FindAllSubmatch(data, -1) {
		s.report(name, "home path %s", m[1])
	}
	for _, m := range pythonPackage.FindAllSubmatch(data, -1) {
		if string(m[1]) != "example" {
			s.report(name, "foreign package %s", m[1])
		}
	}
	for _, m := range machineIDs.FindAllSubmatch(data, -1) {
		if id := string(m[1]); id != fixtureMachineID && id != fixtureBootID {
			s.report(name, "foreign ID %s", id)
		}
	}
}

func TestFixturesDescribeNoRealMachine(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	scan := newFixtureScan()
	fixtures := os.DirFS(releasedFixtures)
	if err := fs.WalkDir(fixtures, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(fixtures, path)
		scan.file(path, data)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if len(scan.found) > 0 {
		t.Errorf("regenerate the fixtures with testdata/genreleased.py:\n%s",
			strings.Join(slices.Compact(scan.found), "\n"))
	}
	for _, format := range []string{"gzip", "tar", "snappy", "zstd"} {
		if scan.unpacked[format] == 0 {
			t.Errorf("the scan unpacked no %s data, which the fixtures must cover", format)
		}
	}
}

func TestFixturesOfARealMachineAreRejected(t *testing.T) {
	t.Parallel()
	encoder, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer encoder.Close()
	archived := func(content []byte) []byte {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		w := tar.NewWriter(z)
		headerErr := w.WriteHeader(&tar.Header{Name: "data/file", Size: int64(len(content))})
		_, err := w.Write(content)
		if err := errors.Join(headerErr, err, w.Close(), z.Close()); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	places := map[string]func([]byte) []byte{
		"backup":  func(b []byte) []byte { return b },
		"archive": archived,
		"compressed entry": func(b []byte) []byte {
			body := base64.StdEncoding.EncodeToString(s2.EncodeSnappy(nil, b))
			return archived([]byte("\x00\xda" + `{"kind":"group","snappy":"` + body + `"}` + "\xff"))
		},
		"pack": func(b []byte) []byte {
			return archived(append(encoder.EncodeAll(bytes.Repeat(b, 20), []byte("header")), "next"...))
		},
	}
	for content, want := range map[string]string{
		`{"env":["LANG=C","PATH=/bin"],"dir":"/var/lib/cvlab/people/1/home/x"}`: "",
		`{"env":["LANG=a\"b","npm_config_cache=/x"]}`:                           "foreign variable npm_config_cache",
		`{"env":{"LANG":"C","Editor":"vi"}}`:                                    "foreign variable Editor",
		"PATH=/bin\nSSL_CERT_FILE=/x\n":                                         "foreign variable SSL_CERT_FILE",
		`{"env":["HOME=/root"]}`:                                                "home path /root",
		`{"env":["PATH=/bin:/home/kim/bin"]}`:                                   "home path /home/kim/bin",
		`{"tail":"error in\n/Users/kim/x.py"}`:                                  "home path /Users/kim/x.py",
		`{"boot_id":"4f1c"}`:                                                    "foreign ID 4f1c",
		"# packages\nexample==1.0\nPyYAML==6.0\n":                               "foreign package PyYAML",
	} {
		for place, wrap := range places {
			scan := newFixtureScan()
			scan.file(place, wrap([]byte(content)))
			got := strings.Join(scan.found, "\n")
			if !strings.Contains(got, want) || (want == "" && got != "") {
				t.Errorf("%s with %q: found %q, want %q", place, content, got, want)
			}
		}
	}
}
