package envtree

import (
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Installers name each package's metadata after the package and its version.
var (
	pythonMetadata = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^([\w.]+)-([\w.+!]+)(?:-py[\d.]+)?\.(?:dist|egg)-info$`)
	})
	condaMetadata = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([\w.+-]+)-([\w.+!]+)-([\w.+]+)\.json$`) })
)

// Packages returns the packages that are installed under a prefix, as lines of a requirements file.
// Those of conda follow as comments. rootDir is as in Inspect. Packages opens no file.
func Packages(rootDir, prefix string) []string {
	r := root(strings.TrimSuffix(rootDir, "/"))
	list := func(dir string, pattern *regexp.Regexp, line string) (lines []string) {
		names, _ := r.list(dir) // most do not exist
		for _, name := range names {
			if pattern.MatchString(name) {
				lines = append(lines, pattern.ReplaceAllString(name, line))
			}
		}
		return lines
	}
	var lines []string
	for _, lib := range slices.Concat(r.glob(path.Join(prefix, "lib"), "python*"), r.glob(path.Join(prefix, "local/lib"), "python*")) {
		for _, dir := range r.glob(lib, "*-packages") {
			lines = append(lines, list(dir, pythonMetadata(), "$1==$2")...)
		}
	}
	slices.Sort(lines) // conda links lib/python3.1 to lib/python3.10
	return append(slices.Compact(lines), list(path.Join(prefix, "conda-meta"), condaMetadata(), "# conda: $1=$2=$3")...)
}

// Editable returns the projects outside a prefix that it has installed in editable mode.
func Editable(prefix string) (projects []string) {
	var r root
	for _, lib := range r.glob(path.Join(prefix, "lib"), "python*") {
		for _, info := range r.glob(lib+"/site-packages", "*.dist-info") {
			var source struct {
				URL string
				Dir struct{ Editable bool } `json:"dir_info"`
			}
			err := json.Unmarshal(r.head(info+"/direct_url.json", 8<<10), &source)
			if dir := strings.TrimPrefix(source.URL, "file://"); err == nil && source.Dir.Editable && !strings.HasPrefix(dir, prefix+"/") && !slices.Contains(projects, dir) {
				projects = append(projects, dir)
			}
		}
	}
	return projects
}
