package credential

import "strings"

// WithoutFiles removes from a Git patch the sections of the files for which hidden returns true.
// hidden receives a file's path and its section.
func WithoutFiles(patch string, hidden func(name, part string) bool) string {
	const begin = "diff --git "
	var kept strings.Builder
	for len(patch) > 0 {
		part := patch
		if next := strings.Index(patch, "\n"+begin); next >= 0 {
			part = patch[:next+1]
		}
		patch = patch[len(part):]
		header, isFile := strings.CutPrefix(strings.SplitN(part, "\n", 2)[0], begin)
		before, after, _ := strings.Cut(header, " b/")
		if isFile && (hidden(strings.Trim(strings.TrimPrefix(strings.Trim(before, `"`), "a/"), `"`), part) || hidden(strings.Trim(after, `"`), part)) {
			continue
		}
		kept.WriteString(part)
	}
	return kept.String()
}
