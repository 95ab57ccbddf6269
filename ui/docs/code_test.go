package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The code map explains why each direct dependency is needed.
func TestTheMapOfTheCode(t *testing.T) {
	page := readPage(t, "dev/code.md")
	mod, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	direct, _, _ := strings.Cut(string(mod), "// indirect")
	named := regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(section(page, "Dependencies"), -1)
	for _, m := range regexp.MustCompile(`(?m)^\t(\S+) v`).FindAllStringSubmatch(direct[:strings.LastIndex(direct, "\n")], -1) {
		if !slices.ContainsFunc(named, func(n []string) bool { return strings.Contains(m[1]+"/", n[1]+"/") }) {
			t.Errorf("dev/code.md does not say why %s is needed", m[1])
		}
	}
}

// section returns the text under a heading.
func section(page, heading string) string {
	_, after, _ := strings.Cut(page, "\n## "+heading+"\n")
	text, _, _ := strings.Cut(after, "\n## ")
	return text
}

// packageDirs returns the directories of the repository that contain Go code.
func packageDirs(t *testing.T) []string {
	t.Helper()
	var dirs []string
	root := os.DirFS("../..")
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		isHidden := name != "." && name[0] == '.'
		isSkipped := name == "testdata" || name == "third_party" || name == "node_modules"
		if d.IsDir() && (isSkipped || isHidden) {
			return fs.SkipDir
		}
		if dir := filepath.Dir(path); filepath.Ext(path) == ".go" && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return dirs
}

// The code that the glossary refers to exists.
func TestTheGlossaryPointsIntoTheCode(t *testing.T) {
	page := readPage(t, "dev/glossary.md")
	dirs := packageDirs(t)
	cell := regexp.MustCompile(`(?m)\| ([^|\n]*) \|$`)
	for _, row := range cell.FindAllStringSubmatch(page, -1) {
		for _, name := range regexp.MustCompile("`(\\w+)\\.([A-Z]\\w+)`").FindAllStringSubmatch(row[1], -1) {
			i := slices.IndexFunc(dirs, func(dir string) bool { return filepath.Base(dir) == name[1] })
			if i < 0 || !written(t, dirs[i], "*.go", "\ntype "+name[2]+" ") {
				t.Errorf("dev/glossary.md: there is no type %s", name[0])
			}
		}
	}
}
