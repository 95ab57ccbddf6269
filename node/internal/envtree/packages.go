package envtree

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/pypackages"
)

// Packages is pypackages.List for a prefix below rootDir, which is as in Inspect.
func Packages(rootDir, prefix string) []string {
	return pypackages.List(prefix, root(strings.TrimSuffix(rootDir, "/")).glob)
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
