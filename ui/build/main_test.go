//go:build full

package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evanw/esbuild/pkg/api"
)

// What is served must be what was reviewed: dist is built again from the sources and compared byte for byte.
func TestDistIsMadeFromTheSources(t *testing.T) {
	files, err := bundle("..")
	if err != nil {
		t.Fatal(err)
	}
	there, err := filepath.Glob("../dist/*")
	if err != nil || len(there) != len(files) {
		t.Errorf("dist has %d files, the sources give %d (%v): run go generate ./ui", len(there), len(files), err)
	}
	for name, want := range files {
		if got, err := os.ReadFile(filepath.Join("..", "dist", name)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("dist/%s is not what the sources give (%v): run go generate ./ui", name, err)
		}
	}
	types, err := apiTypes()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile("../src/api.gen.ts"); err != nil || !bytes.Equal(got, types) {
		t.Errorf("src/api.gen.ts is not what the API's types give (%v): run go generate ./ui", err)
	}
}

// A lab's network may have no way out, and its people nothing to hide from other sites.
func TestPagesNameNoOtherHost(t *testing.T) {
	files, err := bundle("..")
	if err != nil {
		t.Fatal(err)
	}
	host := regexp.MustCompile(`https?://[\w.-]+`)
	for name, data := range files {
		if name == "licenses.txt" {
			continue
		}
		for _, found := range host.FindAll(data, -1) {
			if s := string(found); s != "http://www.w3.org" && s != "https://example.org" && !strings.HasSuffix(s, ".example") { // names of XML namespaces and examples in hints, never fetched
				t.Errorf("%s names %s", name, s)
			}
		}
	}
}

// The first page is there at once on a phone, and the editor is paid for only where it is used.
func TestPagesAreSmall(t *testing.T) {
	files, err := bundle("..")
	if err != nil {
		t.Fatal(err)
	}
	var seen map[string]bool
	for _, page := range []string{"cluster.js", "home.js"} {
		for _, texts := range []string{"english.js", "korean.js"} {
			seen = map[string]bool{}
			size := 0
			for _, name := range []string{"index.html", "app.css", "app.js", page, texts, "worker.js"} {
				size += packed(t, files, name, seen)
			}
			if t.Logf("first load of %s with %s: %d bytes in %d files", page, texts, size, len(seen)); size > 80_000 || len(seen) > 7 {
				t.Errorf("the first load has %d bytes in %d files, want 80,000 in 7 at most: %v", size, len(seen), seen)
			}
		}
	}
	size := packed(t, files, "editor.js", seen) // what the first load does not have yet
	if t.Logf("editor: %d bytes", size); size > 140_000 {
		t.Errorf("the editor has %d bytes, want 140,000 at most", size)
	}
}

// packed sums a file and everything it imports before it can run, as sent.
func packed(t *testing.T, files map[string][]byte, name string, seen map[string]bool) int {
	t.Helper()
	if seen[name] {
		return 0
	}
	seen[name] = true
	data, found := files[name]
	if !found {
		t.Fatalf("there is no %s", name)
	}
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write(data); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	size := b.Len()
	for _, m := range regexp.MustCompile(`(?:from|import)"\./([^"]+)"`).FindAllSubmatch(data, -1) {
		size += packed(t, files, string(m[1]), seen)
	}
	return size
}

// The directories of ui/src from the bottom to the top: each uses only those before it.
var layers = []string{"pending.ts", "i18n", "lib", "live", "parts", "actions", "app", "charts", "log", "media", "pages"}

// A source can be understood together with what it imports, so imports lead down, and never back to where they began.
func TestImportsLeadDown(t *testing.T) {
	imports := map[string][]string{}
	all, err := builds("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range all {
		var meta struct {
			Inputs map[string]struct{ Imports []struct{ Path string } }
		}
		if err := json.Unmarshal([]byte(api.Build(o).Metafile), &meta); err != nil {
			t.Fatal(err)
		}
		for from, input := range meta.Inputs {
			for _, to := range input.Imports {
				if strings.HasPrefix(from, "src/") && strings.HasPrefix(to.Path, "src/") && !strings.HasSuffix(from, ".css") {
					imports[from] = append(imports[from], to.Path)
				}
			}
		}
	}
	if len(imports) < 40 {
		t.Fatalf("only %d sources import something", len(imports))
	}
	place := func(source string) int { // above all directories: main.tsx, pages.ts, base.ts
		if i := slices.Index(layers, strings.Split(source, "/")[1]); i >= 0 {
			return i
		}
		return len(layers)
	}
	done := map[string]bool{}
	var follow func(way []string)
	follow = func(way []string) {
		from := way[len(way)-1]
		if at := slices.Index(way, from); at < len(way)-1 {
			t.Errorf("a circle of imports: %s", strings.Join(way[at:], " → "))
			return
		}
		if done[from] {
			return
		}
		for _, to := range imports[from] {
			if place(to) > place(from) && to != "src/base.ts" {
				t.Errorf("%s imports %s: want the order %v", from, to, layers)
			}
			follow(append(slices.Clone(way), to))
		}
		done[from] = true
	}
	for _, from := range slices.Sorted(maps.Keys(imports)) {
		follow([]string{from})
	}
}
