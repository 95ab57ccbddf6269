package docs

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

// Each guarantee in the manual names a test that "go test PACKAGE -run TEST" finds. Both languages
// name the same tests.
func TestEveryPromiseHasItsTest(t *testing.T) {
	row := regexp.MustCompile("(?m)^\\|.*\\| `(Test\\w+)` \\| `\\./([\\w/]+)` \\|$")
	held := map[message.Language][]string{}
	for _, l := range []message.Language{message.English, message.Korean} {
		source, _, err := Source(l, "guarantees")
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range row.FindAllStringSubmatch(source, -1) {
			held[l] = append(held[l], found[1])
			if !written(t, found[2], "*_test.go", "\nfunc "+found[1]+"(") {
				t.Errorf("%s/guarantees.md: there is no %s in ./%s", l, found[1], found[2])
			}
		}
		if all := regexp.MustCompile("(?m)^\\|.*`Test").FindAllString(source, -1); len(all) != len(held[l]) || len(all) < 30 {
			t.Errorf("%s/guarantees.md: %d of %d promises name a test and its package", l, len(held[l]), len(all))
		}
	}
	if len(held[message.English]) != len(held[message.Korean]) {
		t.Errorf("%d promises in English, %d in Korean", len(held[message.English]), len(held[message.Korean]))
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
