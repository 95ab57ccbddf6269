//go:build full

// Command fsyncmutants checks that the tests detect a missing sync.
//
//	go run -tags full ./cmd/fsyncmutants [PATTERN]
//
// It finds every sync in the product, removes one at a time, and expects the test that syncs.txt
// names for it to fail. PATTERN is a regular expression that selects a subset. Run it as root from
// the module root; the tests mount an executor/testlib/powerloss disk.
//
// Each package is compiled only once: an overlay puts every sync behind a condition, and an
// environment variable names the one to skip. The sources are not changed.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, ".", inventory, strings.Join(os.Args[1:], "|"), os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fsyncmutants:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, root, inventory, pattern string, out io.Writer) error {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	sites, err := findSites(root)
	if err != nil {
		return err
	}
	tests, err := match(sites, inventory)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "fsyncmutants-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	sites = slices.DeleteFunc(sites, func(s site) bool { return tests[s.id] == test{} })
	if err := writeOverlay(root, work, sites); err != nil {
		return err
	}
	r := runner{root: root, work: work, passed: map[test]bool{}, programs: map[string]string{}}
	var survivors []error
	count := 0
	for _, s := range sites {
		if !selected.MatchString(s.id) {
			continue
		}
		t := tests[s.id]
		noticed, err := r.notices(ctx, t, s.id)
		if err != nil {
			return err
		}
		verdict := "noticed"
		if count++; !noticed {
			verdict = "MISSED "
			survivors = append(survivors, fmt.Errorf("%s passes without %s; strengthen the test", t.name, s.id))
		}
		fmt.Fprintf(out, "%s %s: %s\n", verdict, s.id, t.name)
	}
	if count == 0 {
		return fmt.Errorf("no tested sync matches %q; see syncs.txt", pattern)
	}
	fmt.Fprintf(out, "%d of %d removed syncs were detected\n", count-len(survivors), count)
	return errors.Join(survivors...)
}

// writeOverlay writes the instrumented sources, and overlay.json for the go command, into work.
func writeOverlay(root, work string, sites []site) error {
	byFile := map[string][]site{}
	for _, s := range sites {
		byFile[s.file] = append(byFile[s.file], s)
	}
	replace := map[string]string{}
	for i, file := range slices.Sorted(maps.Keys(byFile)) {
		path, err := filepath.Abs(filepath.Join(root, file))
		if err != nil {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		replace[path] = filepath.Join(work, fmt.Sprint(i, ".go"))
		if err := os.WriteFile(replace[path], instrument(source, byFile[file]), 0o600); err != nil {
			return err
		}
	}
	data, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(work, "overlay.json"), data, 0o600)
}

// runner builds and runs instrumented tests.
type runner struct {
	root, work string
	programs   map[string]string // test binaries by package
	passed     map[test]bool     // with all syncs in place
}

// notices reports whether a test fails when one sync is skipped. The test must pass with all syncs
// in place.
func (r *runner) notices(ctx context.Context, t test, id string) (bool, error) {
	if r.programs[t.pkg] == "" {
		program := filepath.Join(r.work, fmt.Sprint(len(r.programs), ".test"))
		build := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-w",
			"-overlay", filepath.Join(r.work, "overlay.json"), "-o", program, "./"+t.pkg)
		build.Dir = r.root
		if out, err := build.CombinedOutput(); err != nil {
			return false, fmt.Errorf("build the tests of %s: %w\n%s", t.pkg, err, out)
		}
		r.programs[t.pkg] = program
	}
	if !r.passed[t] {
		if passed, out, err := r.test(ctx, t, ""); err != nil || !passed {
			return false, errors.Join(err, fmt.Errorf("%s does not pass with all syncs in place:\n%s", t.name, out))
		}
		r.passed[t] = true
	}
	passed, out, err := r.test(ctx, t, id)
	if err != nil {
		return false, fmt.Errorf("without %s: %w\n%s", id, err, out)
	}
	return !passed, nil
}

// test runs a test without the sync id. A skip, a timeout or a crash is an error, not a verdict.
func (r *runner) test(ctx context.Context, t test, id string) (passed bool, out []byte, err error) {
	cmd := exec.CommandContext(ctx, r.programs[t.pkg], "-test.v", "-test.timeout=5m", "-test.run=^"+t.name+"$")
	cmd.Dir = filepath.Join(r.root, t.pkg)
	cmd.Env = append(os.Environ(), "CVLAB_TEST=all", mutantVariable+"="+id)
	out, err = cmd.CombinedOutput()
	switch {
	case err == nil && bytes.Contains(out, []byte("\n--- PASS: "+t.name+" ")):
		return true, out, nil
	case bytes.Contains(out, []byte("\n--- FAIL: "+t.name+" ")):
		return false, out, nil
	}
	return false, out, errors.Join(fmt.Errorf("%s has neither passed nor failed", t.name), err)
}
