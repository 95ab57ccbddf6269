//go:build full

package envtree

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm/message"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fileSystem creates a root with files. A text that begins with "-> " makes a symlink.
func fileSystem(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		name = filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(name), 0o755))
		if target, ok := strings.CutPrefix(text, "-> "); ok {
			must(t, os.Symlink(target, name))
		} else {
			must(t, os.WriteFile(name, []byte(text), 0o755))
		}
	}
	return dir
}

func TestInspect(t *testing.T) {
	for name, c := range map[string]struct {
		files            map[string]string
		dir              string
		include, exclude []string
		prefixes         []Prefix
	}{
		"conda's base": {
			files: map[string]string{"c/conda-meta/history": "", "c/bin/conda": "", "c/pkgs/a": "", "c/envs/b/x": ""}, dir: "/c/",
			include: []string{"c/bin", "c/conda-meta"}, prefixes: []Prefix{{Dir: "/c", Conda: true}},
		},
		"created under another name": {
			files: map[string]string{"home": "-> disk/home", "disk/home/e/conda-meta/history": "", "disk/home/e/bin/tool": "#!/home/e/bin/python3.12\n"}, dir: "/disk/home/e",
			include:  []string{"disk/home/e/bin", "disk/home/e/conda-meta", "home"},
			prefixes: []Prefix{{Dir: "/disk/home/e", Aliases: []string{"/home/e"}, Conda: true}},
		},
		"system interpreter": {
			files: map[string]string{
				"v/pyvenv.cfg": "\ufeffhome = /bin\r\n", "v/.lock": "", "v/bin/python": "-> /bin/python3", "v/lib/python3.9/site-packages/a.py": "",
				"bin": "-> usr/bin", "usr/bin/python3": "-> python3.9", "usr/bin/python3.9": "", "usr/bin/ls": "", "usr/lib64/python3.9/os.py": "",
			}, dir: "/v",
			include:  []string{"bin", "usr/bin/python3", "usr/bin/python3.9", "usr/lib64/python3.9", "v/bin", "v/lib", "v/pyvenv.cfg"},
			exclude:  []string{"usr/lib64/python3.9/dist-packages", "usr/lib64/python3.9/site-packages", "usr/lib64/python3.9/test"},
			prefixes: []Prefix{{Dir: "/v"}},
		},
		"copied interpreter, inside its base": {
			files: map[string]string{
				"p/foo": "-> 3.11.4/envs/foo", "p/3.11.4/envs/other/x": "", "p/3.11.4/bin/python3.11": "", "p/3.11.4/lib/python3.11/os.py": "",
				"p/3.11.4/envs/foo/pyvenv.cfg": "home = /p/3.11.4/bin\ninclude-system-site-packages = true", "p/3.11.4/envs/foo/bin/python": "", "p/3.11.4/envs/foo/lib/python3.11/x": "",
			}, dir: "/p/foo",
			include:  []string{"p/3.11.4/bin", "p/3.11.4/envs/foo/bin", "p/3.11.4/envs/foo/lib", "p/3.11.4/envs/foo/pyvenv.cfg", "p/3.11.4/lib", "p/foo"},
			exclude:  []string{"p/3.11.4/lib/python3.11/test"},
			prefixes: []Prefix{{Dir: "/p/3.11.4/envs/foo", Aliases: []string{"/p/foo"}}, {Dir: "/p/3.11.4"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			e, err := Inspect(fileSystem(t, c.files), c.dir)
			must(t, err)
			if diff := cmp.Diff([]any{c.include, c.exclude, c.prefixes}, []any{e.Include, e.Exclude, e.Prefixes}); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestInspectRefuses(t *testing.T) {
	dir := fileSystem(t, map[string]string{
		"loop": "-> loop", "escape": "-> ../../../../../../../../..", "usr/local/conda-meta/history": "", "project/pyvenv.cfg": "", "project/.git/HEAD": "",
		"broken/pyvenv.cfg": "home = /gone", "broken/bin/python": "-> /gone/python", "broken/lib/python3.9/x": "",
		"usr/bin/python3": "", "usr/lib/python3.9/os.py": "",
		"system/pyvenv.cfg": "home = /usr/bin\ninclude-system-site-packages = True", "system/lib/python3.9/x": "",
	})
	for name, want := range map[string]string{
		"": "not_found", "project": "not_found", "/missing": "not_found", "/loop": "not_found", "/escape": "not_found",
		"/usr/local": "mixed", "/project": "mixed", "/broken": "no_interpreter", "/system": "system_packages",
	} {
		if _, err := Inspect(dir, name); err == nil || message.Of(err).Code() != "environment."+want {
			t.Errorf("%q: %v, want %s", name, err, want)
		}
	}
}

func TestCUDAVersion(t *testing.T) {
	const site = "e/lib/python3.12/site-packages/"
	for want, files := range map[string]map[string]string{
		"":     {site + "torch/version.py": "cuda: Optional[str] = None\nhip = '6.1'\n"},
		"12.4": {site + "torch/version.py": "__all__ = ['cuda']\ncuda: Optional[str] = '12.4'\n", "e/conda-meta/cudatoolkit-10.2.89-h7.json": ""},
		"11.8": {site + "nvidia_cuda_runtime_cu11-11.8.89.dist-info/METADATA": "", site + "nvidia_cuda_runtime_cu12-12.1.105.dist-info/METADATA": ""},
		"13.0": {"e/conda-meta/cuda-cudart-13.0.96-h1.json": "", "e/conda-meta/cuda-cudart-dev-9.0-h1.json": ""},
	} {
		files["e/conda-meta/history"] = ""
		p, err := PlatformOf(t.Context(), fileSystem(t, files), "/e", "")
		if want := (Platform{Arch: runtime.GOARCH, CUDA: want}); err != nil || p != want {
			t.Errorf("got %+v, %v; want %+v", p, err, want)
		}
	}
}

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, err, out)
	}
	return string(out)
}

// libraryNeeding compiles a shared library that requires one version of glibc.
func libraryNeeding(t *testing.T, version string) string {
	t.Helper()
	gcc := needs.Program(t, "gcc", "gcc")
	dir := fileSystem(t, map[string]string{
		"c.c": "int f(void) { return 1; }", "c.map": "GLIBC_" + version + " { global: f; };", "a.c": "int f(void); int g(void) { return f(); }",
	})
	run(t, gcc, "-shared", "-fPIC", "-nostdlib", "-Wl,-soname,libc.so.6,--version-script,"+dir+"/c.map", "-o", dir+"/c.so", dir+"/c.c")
	run(t, gcc, "-shared", "-fPIC", "-nostdlib", "-o", dir+"/a.so", dir+"/a.c", dir+"/c.so")
	data, err := os.ReadFile(dir + "/a.so")
	must(t, err)
	return string(data)
}

func TestGlibcVersion(t *testing.T) {
	unused := libraryNeeding(t, "2.34")
	dir := fileSystem(t, map[string]string{
		"e/conda-meta/history": "", "e/lib/a.so": libraryNeeding(t, "2.2.5"), "e/lib/b.so.1": libraryNeeding(t, "2.28"), "e/lib/cut.so": unused[:100],
		"e/lib/later.so": libraryNeeding(t, "2.99"), "e/x/sysroot/lib/c.so": unused, "e/share/sample": unused,
	})
	for source, want := range map[string]string{"2.36": "2.28", "2.9": "2.2", "": "2.99"} {
		if p, err := PlatformOf(t.Context(), dir, "/e", source); err != nil || p.Glibc != want {
			t.Errorf("from glibc %q: got %q, %v; want %q", source, p.Glibc, err, want)
		}
	}
}

func FuzzParseObject(f *testing.F) {
	if data, err := os.ReadFile("/bin/true"); err == nil {
		f.Add(data)
	}
	f.Add([]byte("\x7fELF\x02"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if o, _ := parseObject(bytes.NewReader(data)); len(o.versions) > maxVersions || len(o.needed) > maxDynamic {
			t.Errorf("%d versions and %d libraries", len(o.versions), len(o.needed))
		}
	})
}

// padded returns a C string as conda's installer leaves it.
func padded(text, prefix string) string {
	return strings.ReplaceAll(text, "$P", prefix) + strings.Repeat("\x00", 1+strings.Count(text, "$P")*(placeholder-len(prefix)))
}

func TestWholeRewritesPrefixes(t *testing.T) {
	to := filepath.Join(t.TempDir(), "r")
	files := func(p string) map[string]string {
		return map[string]string{
			"e/conda-meta/history": "",
			"e/lib/a.pc":           "prefix=" + p + "\n-I" + p + "/include -isystem" + p + " file://" + p + "/x /e2 /e.old /other/e /a-b/e",
			"e/lib/a.so":           "\x00ELF" + padded("$P/lib:$P/lib64", p) + "/e/unpadded\x00next",
			// The string crosses the boundary between two chunks.
			"e/lib/large.so": strings.Repeat("\x00", chunkSize-1) + padded("$P/ssl", p) + strings.Repeat("x", chunkSize),
			"e/lib/a.pyc":    "/e/lib", "e/lib/zipped": "#!/e/bin/python\n" + strings.Repeat("x", 9000) + "\x00",
			"e/lib/absolute": "-> " + p + "/lib/a.so", "e/lib/relative": "-> a.so", "e/lib/system": "-> /etc/hosts",
		}
	}
	from := fileSystem(t, files("/e"))
	e, err := Inspect(from, "/e")
	must(t, err)
	must(t, e.Whole(to).Write(t.Context(), to, func(int64) {}))
	for dir, prefix := range map[string]string{to: to + "/e", from: "/e"} {
		for name, want := range files(prefix) {
			got, err := os.ReadFile(filepath.Join(dir, name))
			if target, linkErr := os.Readlink(filepath.Join(dir, name)); linkErr == nil {
				got = []byte("-> " + target)
				err = nil
			}
			if err != nil || string(got) != want {
				t.Errorf("%s in %s: got %.300q, %v; want %.300q", name, dir, got, err, want)
			}
		}
	}
	long := filepath.Join(t.TempDir(), strings.Repeat("x", 250))
	if err := e.Whole(long).Write(t.Context(), long, func(int64) {}); err == nil || !strings.Contains(err.Error(), "--data") {
		t.Errorf("a prefix that does not fit: %v", err)
	}
}

// The moved venv must use only the copied interpreter, whose directory has a space in its name.
func TestARelocatedVenvRuns(t *testing.T) {
	const python = "/usr/bin/python3"
	needs.Program(t, python, "python3")
	venv := filepath.Join(t.TempDir(), "venv")
	copied := t.TempDir()
	run(t, python, "-m", "venv", "--without-pip", venv)
	must(t, os.WriteFile(venv+"/bin/tool", []byte("#!"+venv+"/bin/python\nimport ctypes, os, ssl, sys\nprint(sys.prefix, os.__file__, sys.argv[1], sep='\\n')\n"), 0o755))
	e, err := Inspect("/", venv)
	must(t, err)
	if slices.ContainsFunc(e.Include, func(name string) bool { return name == "usr" || name == "usr/lib" || strings.Contains(name, "libc.so") }) {
		t.Fatalf("included: %q", e.Include)
	}
	tar := []string{"-c", `to=$1; shift; tar -C / -c "$@" | tar -C "$to" -x`, "sh", copied}
	for _, name := range e.Exclude {
		tar = append(tar, "--exclude="+name)
	}
	run(t, "sh", append(tar, e.Include...)...)
	must(t, os.RemoveAll(venv))

	again, err := Inspect(copied, venv)
	must(t, err)
	if diff := cmp.Diff([]any{e.Include, e.Prefixes, e.Base}, []any{again.Include, again.Prefixes, again.Base}); diff != "" {
		t.Errorf("the copy differs: %s", diff)
	}
	to := filepath.Join(t.TempDir(), "new place")
	move := again.Whole(to)
	must(t, move.Write(t.Context(), to, func(int64) {}))
	lines := strings.Split(run(t, move.Text(venv+"/bin/tool"), "a b"), "\n")
	if len(lines) != 4 || lines[0] != move.Text(venv) || !strings.HasPrefix(lines[1], to+"/usr/lib") || lines[2] != "a b" {
		t.Errorf("the tool printed %q", lines)
	}

	// A library is added to the search path only if this machine lacks it.
	again.Base.Libraries = map[string]string{"libc.so.6": "/usr/lib/libc.so.6", "libmissing.so.1": "/usr/lib/libmissing.so.1.0"}
	if got := move.LibraryPath(); !slices.Equal(got, []string{to + "/.libraries/libmissing.so.1"}) {
		t.Errorf("library path %q", got)
	}
}
