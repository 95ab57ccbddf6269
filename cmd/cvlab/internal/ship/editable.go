package ship

import (
	"cmp"
	"encoding/json"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/pypackages"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Editable lists what a Python environment imports from source directories.
type Editable struct {
	// Paths are the absolute paths of projects, source directories, packages and modules.
	Paths []string
	// Fixed lists the distributions that a run cannot redirect to its copy of the code, because
	// their build backend rebuilds them in place on import.
	Fixed []string
}

// EditableIn reads the editable installs of the environment in dir, and of the user's site
// directory if that environment uses it. An empty dir means the system's Python.
func EditableIn(dir string) Editable {
	var sites []string
	if dir != "" {
		sites = append(glob(dir, "lib/python*/site-packages"), glob(dir, "Lib/site-packages")...)
	}
	var e Editable
	for _, site := range append(sites, userSites(dir)...) {
		e.read(site)
	}
	e.Paths = slices.DeleteFunc(e.Paths, func(name string) bool {
		isInstalled := strings.Contains(name, "site-packages") || strings.Contains(name, "dist-packages")
		return !filepath.IsAbs(name) || isInstalled || (!fsutil.Exists(name) && !fsutil.Exists(name+".py"))
	})
	slices.Sort(e.Paths)
	e.Paths = slices.Compact(e.Paths)
	return e
}

// userSites returns the user's site directories from which the environment in dir imports.
func userSites(dir string) []string {
	home, err := os.UserHomeDir()
	config := readText(filepath.Join(dir, "pyvenv.cfg"))
	isIsolated := dir != "" && config != "" && !strings.Contains(config, "site-packages = true")
	if err != nil || os.Getenv("PYTHONNOUSERSITE") != "" || isIsolated {
		return nil
	}
	sites := glob(cmp.Or(os.Getenv("PYTHONUSERBASE"), filepath.Join(home, ".local")), "lib/python*/site-packages")
	return slices.DeleteFunc(sites, func(site string) bool {
		return dir != "" && !fsutil.Exists(filepath.Join(dir, "lib", filepath.Base(filepath.Dir(site))))
	})
}

// UserPackages returns the modules that the environment in dir imports from the user's site
// directory, starting with those that hide its own.
func UserPackages(dir string) []string {
	var hiding, others []string
	for _, site := range userSites(dir) {
		for _, file := range glob(site, "[A-Za-z]*") {
			switch name, ext, _ := strings.Cut(filepath.Base(file), "."); {
			case strings.Contains(name, "-") || (ext != "" && ext != "py" && !strings.HasSuffix(ext, "so")):
			case len(glob(dir, "lib/python*/site-packages/"+filepath.Base(file))) > 0:
				hiding = append(hiding, name)
			default:
				others = append(others, name)
			}
		}
	}
	return append(hiding, others...)
}

// quotedPath matches an absolute path in a generated finder module.
var quotedPath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`['"](/[^'"\n]+)['"]`) })

func (e *Editable) read(site string) {
	for _, file := range append(glob(site, "*.pth"), glob(site, "*.egg-link")...) {
		for line := range strings.Lines(readText(file)) {
			line = strings.TrimSpace(line)
			if line == "" || line[0] == '#' || strings.HasPrefix(line, "import ") {
				continue
			}
			if !filepath.IsAbs(line) {
				line = filepath.Join(site, line)
			}
			e.Paths = append(e.Paths, filepath.Clean(line))
		}
	}
	for _, file := range glob(site, "_*editable*.py") {
		if name, ok := strings.CutSuffix(filepath.Base(file), "_editable_loader.py"); ok { // meson-python
			e.Fixed = append(e.Fixed, strings.TrimPrefix(name, "_"))
			continue
		}
		for _, m := range quotedPath().FindAllStringSubmatch(readText(file), -1) {
			e.Paths = append(e.Paths, m[1])
		}
	}
	for _, file := range glob(site, "*.dist-info/direct_url.json") {
		var source struct {
			URL string `json:"url"`
			Dir struct {
				Editable bool `json:"editable"`
			} `json:"dir_info"`
		}
		if json.Unmarshal([]byte(readText(file)), &source) != nil || !source.Dir.Editable {
			continue
		}
		if u, err := url.Parse(source.URL); err == nil && u.Scheme == "file" {
			e.Paths = append(e.Paths, filepath.Clean(u.Path))
		}
	}
}

// glob matches a pattern below dir, whose own name may contain any character.
func glob(dir, pattern string) []string {
	found, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
	for i, name := range found {
		found[i] = filepath.Join(dir, filepath.FromSlash(name))
	}
	return found
}

// Packages returns the packages of an environment on this computer, as a run would record them. It
// leaves out those that were installed before since.
func Packages(prefix string, since time.Time) []string {
	return pypackages.List(prefix, func(dir, pattern string) []string {
		return slices.DeleteFunc(glob(dir, pattern), func(file string) bool {
			info, err := os.Lstat(file)
			return pattern == "*" && (err != nil || info.ModTime().Before(since))
		})
	})
}

// readText returns a file's content, or "" if it is unreadable, in which case Python skips it too.
func readText(name string) string {
	text, _ := os.ReadFile(name)
	return spec.Decode(text)
}
