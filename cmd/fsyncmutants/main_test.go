//go:build full

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestEverySyncIsListed(t *testing.T) {
	const root = "../.."
	sites, err := findSites(root)
	if err != nil {
		t.Fatal(err)
	}
	tests, err := match(sites, inventory)
	if err != nil {
		t.Error(err)
	}
	checked := map[test]bool{{}: true}
	for _, want := range tests {
		if checked[want] {
			continue
		}
		checked[want] = true
		files, err := filepath.Glob(filepath.Join(root, want.pkg, "*_test.go"))
		if err != nil || !slices.ContainsFunc(files, func(name string) bool {
			source, err := os.ReadFile(name)
			return err == nil && bytes.Contains(source, []byte("\nfunc "+want.name+"("))
		}) {
			t.Errorf("syncs.txt names %s, which is not in %s", want.name, want.pkg)
		}
	}
}

// sample writes a module that contains each form of sync. Its test does not detect the removal of
// either f.Sync.
func sample(t *testing.T) string {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module sample\n\ngo 1.26\n",
		"p/p.go": `package p

import "os"

type file struct{ syncs int }

func (f *file) Sync() error { f.syncs++; return nil }

func (f *file) syncTwice() { _ = f.Sync(); _ = f.Sync() }

func save(f *file) (flags int, noSync bool) {
	f.syncTwice()
	return os.O_SYNC, struct{ NoSync bool }{NoSync: false}.NoSync
}
`,
		"p/p_test.go": `package p

import "testing"

func TestSave(t *testing.T) {
	var f file
	if flags, noSync := save(&f); flags == 0 || noSync || f.syncs == 0 {
		t.Fail()
	}
}
`,
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

const sampleInventory = `test p TestSave
	p/p.go save f.syncTwice
	p/p.go save O_SYNC
	p/p.go save NoSync
	p/p.go syncTwice f.Sync
unneeded: it repeats the first
	p/p.go syncTwice f.Sync#2
`

func TestASyncThatNoTestMissesIsReported(t *testing.T) {
	var out bytes.Buffer
	err := run(t.Context(), sample(t), sampleInventory, "", &out)
	if err == nil || err.Error() != "TestSave passes without p/p.go syncTwice f.Sync; strengthen the test" {
		t.Errorf("got %v", err)
	}
	if !strings.Contains(out.String(), "3 of 4 removed syncs were detected") {
		t.Errorf("got:\n%s", &out)
	}
}

func TestAnInventoryThatDiffersIsRejected(t *testing.T) {
	sites, err := findSites(sample(t))
	if err != nil {
		t.Fatal(err)
	}
	for want, text := range map[string]string{
		"save NoSync: add this sync":             strings.Replace(sampleInventory, "\tp/p.go save NoSync\n", "", 1),
		"old f.Sync: this sync no longer exists": sampleInventory + "\tp/p.go old f.Sync\n",
		"repeated":                               sampleInventory + "\tp/p.go save NoSync\n",
		"malformed":                              sampleInventory + "unneeded:\n",
	} {
		if _, err := match(sites, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
