package ui_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Each line of CHECKS.md names tests that are there.
func TestEveryCheckIsHeld(t *testing.T) {
	var all strings.Builder
	for _, pattern := range []string{"*_test.go", "*/*_test.go", "api/*/*_test.go", "server/*/*_test.go", "server/internal/*/*_test.go", "../cluster/*/*_test.go", "../cluster/runs/*/*_test.go"} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatal(pattern, len(files), err)
		}
		for _, f := range files {
			source, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(source)
		}
	}
	text, err := os.ReadFile("CHECKS.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^\| (\d+) \|.*\|(.*)\|$`).FindAllStringSubmatch(string(text), -1)
	if len(rows) != 56 {
		t.Errorf("%d checks, want 56", len(rows))
	}
	for _, row := range rows {
		names := regexp.MustCompile("`((?:Test|Benchmark)[^`/]*)(?:/([^`]*))?`").FindAllStringSubmatch(row[2], -1)
		if len(names) == 0 {
			t.Errorf("check %s: no test holds it", row[1])
		}
		for _, name := range names {
			if !strings.Contains(all.String(), "\nfunc "+name[1]) || !strings.Contains(all.String(), `t.Run("`+name[2]) {
				t.Errorf("check %s: there is no test %s", row[1], name[0])
			}
		}
	}
}
