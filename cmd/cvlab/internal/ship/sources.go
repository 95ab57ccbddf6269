package ship

import (
	"os"
	"path"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

// Source is the text of a script or config.
type Source struct{ Name, Text string }

// IsSource reports whether a shipped file is a script or a config.
func IsSource(f api.CodeFile) bool {
	isPlainScript := cmdline.IsScript(f.Path) && path.Ext(f.Path) != ".ipynb"
	isSetting := cmdline.IsConfig(f.Path) || path.Ext(f.Path) == ".json" || path.Base(f.Path) == "Makefile"
	return f.Link == "" && (isPlainScript || isSetting)
}

// Sources returns the shipped scripts and configs, within a size limit, and the targets of the
// links inside the tree.
func (s *Snapshot) Sources() []Source {
	var links []Source
	for _, f := range s.Files {
		if f.Link != "" && !codepath.LeadsOut(f.Path, f.Link) && !strings.HasPrefix(f.Path, ".cvlab/") {
			links = append(links, Source{f.Path, f.Link})
		}
	}
	return append(s.Read(IsSource), links...)
}

// Read returns the text of the shipped files that match, within a size limit.
func (s *Snapshot) Read(match func(api.CodeFile) bool) (all []Source) {
	left := int64(readAllForParents)
	for _, f := range s.Files {
		if f.Link != "" || f.Size > min(left, readForParents) || strings.HasPrefix(f.Path, ".cvlab/") || !match(f) {
			continue
		}
		left -= f.Size
		if text, err := os.ReadFile(s.local(f.Path)); err == nil {
			all = append(all, Source{f.Path, string(text)})
		}
	}
	return all
}
