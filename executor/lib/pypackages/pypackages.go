// Package pypackages lists the packages of a Python environment from the names of its files.
package pypackages

import (
	"path"
	"regexp"
	"slices"
	"sync"
)

// Installers name each package's metadata after the package and its version.
var (
	pythonMetadata = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^([\w.]+)-([\w.+!]+)(?:-py[\d.]+)?\.(?:dist|egg)-info$`)
	})
	condaMetadata = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([\w.+-]+)-([\w.+!]+)-([\w.+]+)\.json$`) })
)

// List returns the packages that are installed under a prefix, as lines of a requirements file.
// Those of conda follow as comments. glob returns the sorted paths in a directory that match a
// pattern.
func List(prefix string, glob func(dir, pattern string) []string) []string {
	list := func(dir string, pattern *regexp.Regexp, line string) (lines []string) {
		for _, file := range glob(dir, "*") {
			if name := path.Base(file); pattern.MatchString(name) {
				lines = append(lines, pattern.ReplaceAllString(name, line))
			}
		}
		return lines
	}
	var lines []string
	for _, lib := range slices.Concat(glob(path.Join(prefix, "lib"), "python*"), glob(path.Join(prefix, "local/lib"), "python*")) {
		for _, dir := range glob(lib, "*-packages") {
			lines = append(lines, list(dir, pythonMetadata(), "$1==$2")...)
		}
	}
	slices.Sort(lines) // conda links lib/python3.1 to lib/python3.10
	return append(slices.Compact(lines), list(path.Join(prefix, "conda-meta"), condaMetadata(), "# conda: $1=$2=$3")...)
}
