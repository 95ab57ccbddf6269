package docs

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// Each guarantee names a test that "go test PACKAGE -run TEST" finds.
func TestEveryPromiseHasItsTest(t *testing.T) {
	row := regexp.MustCompile("(?m)^\\|.*\\| `(Test\\w+)` \\| `\\./([\\w/]+)` \\|$")
	source := readPage(t, "dev/guarantees.md")
	rows := row.FindAllStringSubmatch(source, -1)
	for _, found := range rows {
		if !written(t, found[2], "*_test.go", "\nfunc "+found[1]+"(") {
			t.Errorf("dev/guarantees.md: there is no %s in ./%s", found[1], found[2])
		}
	}
	if all := regexp.MustCompile("(?m)^\\|.*`Test").FindAllString(source, -1); len(all) != len(rows) || len(all) < 30 {
		t.Errorf("dev/guarantees.md: %d of %d promises name a test and its package", len(rows), len(all))
	}
}

// written reports whether a file in a package of the repository contains text.
func written(t *testing.T, dir, pattern, text string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("..", "..", dir, pattern))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		source, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(source, []byte(text)) {
			return true
		}
	}
	return false
}
