package main

import (
	"context"
	"debug/elf"
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// oldest is the oldest glibc that nodes support. Ubuntu 20.04 has 2.31, and RHEL 8 has 2.28.
const oldest = "2.28"

//go:embed glibc/symbols.txt
var glibcSymbols string

//go:embed glibc/start.c
var startSource string

// node builds the Linux binary. Linking against the host's glibc would require that version at run
// time, so the binary is linked against empty stub libraries that export no symbols newer than
// oldest.
func (b builder) node(ctx context.Context, arch string) error {
	cc, err := compiler(arch)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "cvlab-release")
	if err != nil {
		return fmt.Errorf("create a directory for the stub libraries: %w", err)
	}
	defer os.RemoveAll(dir)
	if err := b.standIns(ctx, cc, arch, dir); err != nil {
		return err
	}
	start := filepath.Join(dir, "start.o")
	if err := b.compile(ctx, cc, startSource, dir, "start.c", "-O2", "-fPIC", "-c", "-o", start); err != nil {
		return err
	}
	to := b.program("linux", arch)
	link := fmt.Sprintf("-s -w -linkmode=external '-extldflags=%s -L%s -lresolv -static-libgcc -Wl,--wrap=__libc_start_main'", start, dir)
	if err := b.goBuild(ctx, []string{"GOOS=linux", "GOARCH=" + arch, "CGO_ENABLED=1", "CC=" + cc}, to, link); err != nil {
		return err
	}
	return runsWith(to, oldest)
}

// compiler returns the C compiler for an architecture.
func compiler(arch string) (string, error) {
	if arch == runtime.GOARCH {
		return "gcc", nil
	}
	triplet := map[string]string{"amd64": "x86-64-linux-gnu", "arm64": "aarch64-linux-gnu"}[arch]
	cc := strings.Replace(triplet, "x86-64", "x86_64", 1) + "-gcc"
	if _, err := exec.LookPath(cc); err != nil {
		return "", fmt.Errorf("%w; install it: apt install gcc-%s", err, triplet)
	}
	return cc, nil
}

// library describes a stub library: its symbols by version.
type library map[string][]string

// readSymbols parses the symbol list for an architecture.
func readSymbols(list, arch string) (map[string]library, error) {
	libraries := map[string]library{}
	for line := range strings.Lines(list) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		if len(words) < 3 {
			return nil, fmt.Errorf("line %q: want library, version and names", line)
		}
		name, version := words[0], words[1]
		if arch == "arm64" && newer("2.17", strings.TrimPrefix(version, "GLIBC_")) {
			version = "GLIBC_2.17" // the first glibc for this architecture
		}
		if libraries[name] == nil {
			libraries[name] = library{}
		}
		libraries[name][version] = append(libraries[name][version], words[2:]...)
	}
	return libraries, nil
}

func (b builder) standIns(ctx context.Context, cc, arch, dir string) error {
	libraries, err := readSymbols(glibcSymbols, arch)
	if err != nil {
		return fmt.Errorf("read the symbols of glibc: %w", err)
	}
	for name, l := range libraries {
		base, _, _ := strings.Cut(name, ".")
		source, script := l.source()
		versions := filepath.Join(dir, base+".map")
		if err := os.WriteFile(versions, []byte(script), 0o600); err != nil {
			return fmt.Errorf("write the versions of %s: %w", name, err)
		}
		if err := b.compile(ctx, cc, source, dir, base+".c", "-w", "-fno-builtin", "-shared", "-nostdlib", "-Wl,-soname,"+name, "-Wl,--version-script="+versions,
			"-o", filepath.Join(dir, base+".so")); err != nil {
			return err
		}
	}
	return nil
}

// source returns the C source of a stub library and its linker version script.
func (l library) source() (code, script string) {
	var c, s strings.Builder
	for _, version := range slices.Sorted(maps.Keys(l)) {
		fmt.Fprintf(&s, "%s {\n", version)
		for _, symbol := range l[version] {
			name, size, variable := strings.Cut(symbol, ":")
			if variable {
				fmt.Fprintf(&c, "char %s[%s] = {1};\n", name, size)
			} else {
				fmt.Fprintf(&c, "void %s(void) {}\n", name)
			}
			fmt.Fprintf(&s, "\t%s;\n", name)
		}
		fmt.Fprint(&s, "};\n")
	}
	return c.String(), s.String()
}

// compile writes a source file into dir and compiles it.
func (b builder) compile(ctx context.Context, cc, source, dir, name string, args ...string) error {
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return b.command(ctx, "", nil, cc, append(args, file)...)
}

// runsWith returns an error listing the symbols that a binary needs and the given glibc version
// lacks. An unversioned symbol was in none of the linked libraries; the linker is told to allow
// that, because NVIDIA's functions are resolved at run time.
func runsWith(program, version string) error {
	file, err := elf.Open(program)
	if err != nil {
		return fmt.Errorf("read the binary: %w", err)
	}
	defer file.Close()
	symbols, err := file.ImportedSymbols()
	if err != nil {
		return fmt.Errorf("read the symbols of %s: %w", program, err)
	}
	var missing []error
	for _, s := range symbols {
		wants, versioned := strings.CutPrefix(s.Version, "GLIBC_")
		switch {
		case versioned && newer(wants, version):
			missing = append(missing, fmt.Errorf("%s requires %s from glibc %s", program, s.Name, wants))
		case !versioned && !strings.HasPrefix(s.Name, "nvml"):
			missing = append(missing, fmt.Errorf("%s requires %s, which is missing from glibc/symbols.txt", program, s.Name))
		}
	}
	return errors.Join(missing...)
}

// newer reports whether glibc version a is newer than b.
func newer(a, b string) bool {
	return slices.Compare(numbers(a), numbers(b)) > 0
}

// numbers returns the components of a version. A non-numeric version, such as PRIVATE, has no
// compatibility guarantee and counts as newer than any other.
func numbers(version string) []int {
	var all []int
	for word := range strings.SplitSeq(version, ".") {
		n, err := strconv.Atoi(word)
		if err != nil {
			return []int{1 << 30}
		}
		all = append(all, n)
	}
	return all
}
