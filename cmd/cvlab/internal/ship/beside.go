package ship

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

// parent matches references to paths above a directory, such as ../datasets/coco128.
var parent = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)(?:^|[\s"'=(\[:,])((?:\.\./)+[A-Za-z0-9_][A-Za-z0-9_.-]*)`)
})

const (
	// readForParents and readAllForParents limit the bytes scanned for such references, per file
	// and in total.
	readForParents    = 256 << 10
	readAllForParents = 64 << 20
)

// referencesAbove returns the paths that the code or the command reaches through "..", relative to
// the root. Files outside the start directory are assumed to be written for the root.
func (s *Snapshot) referencesAbove(words []string) []string {
	var found []string
	look := func(text, from string) {
		for _, m := range parent().FindAllStringSubmatch(text, -1) {
			found = append(found, path.Join(from, m[1]))
		}
	}
	for _, word := range words {
		look(word, s.start)
	}
	startsMATLAB := slices.ContainsFunc(words, func(word string) bool { return cmdline.LanguageOf(word) == cmdline.MATLAB })
	mayLeadUp := func(f api.CodeFile) bool {
		switch cmdline.LanguageOf(f.Path) {
		case "":
			return IsSource(f)
		case cmdline.Compiled: // its paths are mostly those of headers
			return false
		case cmdline.MATLAB: // many Python projects have some for their evaluation
			return startsMATLAB
		}
		return true
	}
	for _, f := range s.Read(mayLeadUp) {
		if s.start == "" || !strings.HasPrefix(f.Name, s.start+"/") {
			look(f.Text, "")
		}
		if s.start != "" {
			look(f.Text, s.start)
		}
	}
	slices.Sort(found)
	return slices.DeleteFunc(slices.Compact(found), func(name string) bool { return names([]string{s.start}, name) })
}

// beside makes the referenced siblings of the tree and of its parent available to runs. A data
// directory is linked even if it does not exist yet, so that runs share their downloads.
func (s *Snapshot) beside(above []string) {
	for _, ref := range above {
		at := s.local(ref)
		_, err := os.Stat(at)
		missingData := err != nil && codepath.IsDataName(path.Base(ref))
		name, outside := strings.CutPrefix(ref, "../")
		further, isFar := strings.CutPrefix(name, "../")
		isMissingInside := !outside && missingData && !s.has(ref)
		isMissing := err != nil && (!missingData || (isFar && !s.onMachine))
		switch {
		case isMissingInside && (path.Dir(ref) == "." || s.has(path.Dir(ref))):
			s.linkInside(ref)
		case !outside || at == s.dir || isMissing:
		case !isFar:
			s.link(path.Join(codepath.BesideDir, name), filepath.ToSlash(at))
		case codepath.MayBeAbove(further) && at != filepath.Dir(s.dir): // that would make the project follow as data
			s.link(path.Join(codepath.AboveDir, further), filepath.ToSlash(at))
		case err == nil:
			s.TooFar = append(s.TooFar, path.Join(relative(s.Start(), s.dir), ref))
		}
	}
}

// IsFarAbove reports whether a path is outside the parent of the tree.
func (s *Snapshot) IsFarAbove(local string) bool {
	return strings.HasPrefix(relative(s.dir, local), "../../")
}
