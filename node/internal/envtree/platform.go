package envtree

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Platform is what an environment requires of a machine. An empty field is no requirement.
type Platform struct {
	Arch  string // as in GOARCH
	Glibc string // the lowest version that can load its programs, such as 2.28
	CUDA  string // the version that its frameworks were built for, such as 12.4
	// Targets lists the GPU architectures of its PyTorch, such as "sm_80 sm_90 compute_90".
	Targets string
}

// PlatformOf returns the platform of the environment dir, whose tree has been copied to copyDir.
// glibc is the source machine's version, or "". Files that require a later one cannot be in use,
// so they do not count.
func PlatformOf(ctx context.Context, copyDir, dir, glibc string) (Platform, error) {
	e, err := Inspect(copyDir, dir)
	if err != nil {
		return Platform{}, err
	}
	p := Platform{Arch: runtime.GOARCH}
	p.CUDA, p.Targets = e.cuda()
	err = filepath.WalkDir(copyDir, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "sysroot" || d.Name() == "__pycache__"): // a compiler's glibc is never loaded
			return filepath.SkipDir
		case !d.Type().IsRegular() || !isLoaded(name):
			return ctx.Err()
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		o, _ := parseObject(f) // other files require nothing
		if need := o.glibc(); isLater(need, p.Glibc) && (glibc == "" || !isLater(need, glibc)) {
			p.Glibc = need
		}
		return nil
	})
	if err != nil {
		return Platform{}, fmt.Errorf("read the programs of %s: %w", dir, err)
	}
	return p, nil
}

// isLoaded reports whether a file may be a shared library or an installed program. Packages also
// bundle debuggers and tests, which no experiment runs.
func isLoaded(name string) bool {
	base := filepath.Base(name)
	if strings.HasSuffix(base, ".so") || strings.Contains(base, ".so.") {
		return !strings.Contains(name, "/debugpy/") && !strings.Contains(name, "/nsight")
	}
	return filepath.Base(filepath.Dir(name)) == "bin" && !strings.Contains(name, "/site-packages/")
}

// glibc returns the lowest version of glibc that can load o, or "".
func (o object) glibc() string {
	latest := ""
	for _, name := range o.versions {
		version, ok := strings.CutPrefix(name, "GLIBC_")
		if version == "ABI_DT_RELR" {
			version = "2.36"
		}
		if n := numbers(version); ok && len(n) >= 2 && isLater(version, latest) {
			latest = fmt.Sprintf("%d.%d", n[0], n[1])
		}
	}
	return latest
}

// numbers returns the leading numbers of a dotted version.
func numbers(version string) []int {
	var parts []int
	for part := range strings.SplitSeq(version, ".") {
		n, err := strconv.ParseUint(part, 10, 16)
		if err != nil {
			break
		}
		parts = append(parts, int(n))
	}
	return parts
}

func isLater(a, b string) bool { return slices.Compare(numbers(a), numbers(b)) > 0 }

var (
	// torchCUDA matches the line of torch/version.py, whose value is None in a CPU build.
	torchCUDA = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?m)^cuda\b[^=\n]*=\s*(?:None|['"](\d{1,2}\.\d{1,2}))`)
	})
	// cudaRuntime matches the metadata of pip's and conda's packages of the CUDA runtime.
	cudaRuntime = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:nvidia_cuda_runtime(?:_cu\d+)?|cuda-cudart|cudatoolkit)-(\d{1,2}\.\d{1,2})`)
	})
)

// cuda returns the environment's CUDA version. PyTorch's counts if it has one, since other runtimes
// are often leftovers. Otherwise it is that of the oldest runtime, so that no machine is excluded
// needlessly. targets are those of PyTorch.
func (e *Environment) cuda() (version, targets string) {
	oldest := ""
	prefixes := e.Prefixes
	if config := venvConfig(e.root.head(prefixes[0].Dir+"/pyvenv.cfg", maxConfig)); !strings.EqualFold(config["include-system-site-packages"], "true") {
		prefixes = prefixes[:1]
	}
	for _, p := range prefixes {
		packages, _ := e.root.list(p.Dir + "/conda-meta") // a venv has none
		for _, lib := range e.root.glob(p.Dir+"/lib", "py*[0-9]*") {
			if m := torchCUDA().FindSubmatch(e.root.head(lib+"/site-packages/torch/version.py", maxConfig)); len(m) > 0 && len(m[1]) > 0 {
				return string(m[1]), e.root.torchTargets(lib + "/site-packages/torch")
			}
			names, _ := e.root.list(lib + "/site-packages")
			packages = append(packages, names...)
		}
		for _, name := range packages {
			if m := cudaRuntime().FindStringSubmatch(name); m != nil && (oldest == "" || isLater(oldest, m[1])) {
				oldest = m[1]
			}
		}
	}
	return oldest, ""
}
