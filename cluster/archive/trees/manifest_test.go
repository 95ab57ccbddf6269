//go:build full

package trees

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path"
	"strings"
	"testing"
)

// rawManifest encodes entries without checking them.
func rawManifest(entries ...entry) []byte {
	b := pets.encode()
	for _, e := range entries {
		b = appendString(append(b, byte(e.typ), 0), e.path)
		if e.typ == typeLink {
			b = appendString(b, e.target)
		} else {
			b = append(b, 0)
		}
		if e.isFile() {
			b = append(b, 0)
		}
	}
	return append(b, byte(typeEnd))
}

func badManifests() map[string][]byte {
	dir := func(path string) entry { return entry{path: path, typ: typeDir} }
	file := func(path string) entry { return entry{path: path, typ: typeFile} }
	link := func(path, target string) entry { return entry{path: path, typ: typeLink, target: target} }
	return map[string][]byte{
		"parent":          rawManifest(dir(".."), file("../x")),
		"inner parent":    rawManifest(dir("a"), dir("a/..")),
		"absolute":        rawManifest(file("/x")),
		"empty name":      rawManifest(dir("a"), file("a//b")),
		"root":            rawManifest(dir("")),
		"NUL":             rawManifest(file("a\x00b")),
		"long name":       rawManifest(file(strings.Repeat("n", 256))),
		"below a link":    rawManifest(link("a", "../x"), file("a/b")),
		"below a file":    rawManifest(file("a"), file("a/b")),
		"no parent":       rawManifest(file("a"), file("ab/c")),
		"back to a link":  rawManifest(link("a", "../x"), file("a.txt"), file("a/b")),
		"link, then dir":  rawManifest(link("a", "../x"), dir("a")),
		"unsorted":        rawManifest(file("b"), file("a")),
		"empty target":    rawManifest(link("a", "")),
		"unknown type":    rawManifest(entry{path: "a", typ: 9}),
		"trailing data":   append(rawManifest(file("a")), 0),
		"other format":    []byte("cvlab tree 3\n\x00\x00\x00\x00\x00\x00"),
		"escaping header": append((&Header{Kind: Dataset, Include: []string{"../x"}}).encode(), 0),
	}
}

func TestBadManifestsAreRejected(t *testing.T) {
	for name, data := range badManifests() {
		if _, err := copyManifest(io.Discard, bytes.NewReader(data)); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
}

func TestAManifestMustBeCompleteAndMatchItsID(t *testing.T) {
	a, b := openCache(t, Config{}), openCache(t, Config{})
	id := scan(t, a, files{"d/f": "text", "d.txt": "-> d/f"}.create(t), pets).ID
	f, err := a.Manifest(id)
	must(t, err)
	data, err := io.ReadAll(f)
	must(t, err, f.Close())
	for n := range len(data) {
		if _, err := b.AddManifest(id, bytes.NewReader(data[:n])); err == nil {
			t.Fatalf("the first %d bytes were accepted", n)
		}
	}
	_, err = b.AddManifest(ID{1}, bytes.NewReader(data))
	fails(t, err, ErrInvalid, "")
	equal(t, "trees", len(b.List()), 0)
}

// An accepted manifest creates each path once, inside a directory that it created before.
func FuzzManifest(f *testing.F) {
	for _, data := range badManifests() {
		f.Add(data)
	}
	f.Add(rawManifest(entry{path: "a", typ: typeDir}, entry{path: "a/b", typ: typeLink, target: "c"}, entry{path: "a.b", typ: typeFile}))
	f.Fuzz(func(t *testing.T, data []byte) {
		var out bytes.Buffer
		first, err := copyManifest(&out, bytes.NewReader(data))
		if err != nil {
			return
		}
		second, err := copyManifest(io.Discard, bytes.NewReader(out.Bytes()))
		must(t, err)
		equal(t, "ID", second.ID, first.ID)
		d, _, err := newDecoder(&out)
		must(t, err)
		types := map[string]entryType{".": typeDir}
		for e := new(entry); d.next(e); types[e.path] = e.typ {
			if !fs.ValidPath(strings.ToValidUTF8(e.path, "?")) || types[e.path] != typeEnd || types[path.Dir(e.path)] != typeDir {
				t.Fatalf("%q was accepted", e.path)
			}
		}
	})
}
