package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// TestNewSymbolsAreFound shows that the check can fail: a program linked against the host's glibc
// is too new for an older glibc.
func TestNewSymbolsAreFound(t *testing.T) {
	needs.Program(t, "gcc", "gcc")
	dir := t.TempDir()
	program := filepath.Join(dir, "program")
	b := builder{out: dir, log: io.Discard}
	if err := b.compile(t.Context(), "gcc", "#include <stdlib.h>\nint main(void) { return malloc(1) == 0; }", dir, "main.c", "-o", program); err != nil {
		t.Fatal(err)
	}
	if err := runsWith(program, "2.1"); err == nil || !strings.Contains(err.Error(), "malloc") {
		t.Errorf("against glibc 2.1: %v, want malloc named", err)
	}
	if err := runsWith(program, "99.0"); err != nil {
		t.Errorf("against glibc 99: %v", err)
	}
}

// TestStandInsOfferTheSymbols links a small C program against the stub libraries and runs it with
// the real glibc.
func TestStandInsOfferTheSymbols(t *testing.T) {
	needs.Program(t, "gcc", "gcc")
	dir := t.TempDir()
	b := builder{out: dir, log: io.Discard}
	if err := b.standIns(t.Context(), "gcc", runtime.GOARCH, dir); err != nil {
		t.Fatal(err)
	}
	start, program := filepath.Join(dir, "start.o"), filepath.Join(dir, "program")
	if err := b.compile(t.Context(), "gcc", startSource, dir, "start.c", "-O2", "-c", "-o", start); err != nil {
		t.Fatal(err)
	}
	const source = `#include <dlfcn.h>
#include <stdio.h>
static int constructed;
__attribute__((constructor)) static void construct(void) { constructed++; }
int main(void) { fprintf(stderr, "%d %d\n", constructed, dlopen("libm.so.6", RTLD_NOW) != 0); return 0; }`
	object := filepath.Join(dir, "main.o")
	if err := b.compile(t.Context(), "gcc", source, dir, "main.c", "-c", "-o", object); err != nil {
		t.Fatal(err)
	}
	if err := b.command(t.Context(), "", nil, "gcc", "-o", program, start, object, "-L"+dir, "-ldl", "-lresolv", "-static-libgcc", "-Wl,--wrap=__libc_start_main"); err != nil {
		t.Fatal(err)
	}
	if err := runsWith(program, oldest); err != nil {
		t.Error(err)
	}
	out, err := exec.Command(program).CombinedOutput()
	if err != nil || string(out) != "1 1\n" {
		t.Errorf("the program says %q, %v; want one constructor's run and a library opened", out, err)
	}
}

func TestVersionsOfARM(t *testing.T) {
	libraries, err := readSymbols(glibcSymbols, "arm64")
	if err != nil {
		t.Fatal(err)
	}
	for name, l := range libraries {
		if len(l) != 1 || len(l["GLIBC_2.17"]) == 0 {
			t.Errorf("%s has %v, want all at version 2.17", name, l)
		}
	}
}

func TestParts(t *testing.T) {
	var said strings.Builder
	if code := run([]string{"-out", t.TempDir(), "-only", "linux/vax"}, &said); code != 1 || !strings.Contains(said.String(), "linux/vax: unknown part") {
		t.Errorf("code %d, %q", code, said.String())
	}
	if code := run([]string{"-help"}, io.Discard); code != 0 {
		t.Errorf("help ends with %d", code)
	}
	if _, err := os.Stat("release"); err == nil {
		t.Error("asking for help makes a directory")
	}
}
