package outcome

import (
	"slices"
	"strings"
)

var (
	// namedPath matches a quoted text, an absolute path, or the subject of a system error.
	namedPath = pattern(`['"‘]([^'"’\s][^'"’]*)['"’]|(?:^|[\s=:(\[])(/[^\s'",;:()\[\]]+)|(\S+): No such file`)
	// download matches the line with which PyTorch starts to fetch weights that its cache lacks.
	download = pattern(`^Downloading: "\S+" to (/.+)`)
	// offline matches the errors of a failed download.
	offline = pattern(`URLError|HTTPError|ConnectionError|gaierror`)
)

// NamedPaths returns the paths that the reason for a failure may name, the most likely first.
func NamedPaths(tail []byte) (paths []string) {
	reason := reasonOf(tail)
	if offline().MatchString(reason) {
		for _, line := range slices.Backward(shownLines(tail)) {
			if m := download().FindStringSubmatch(line); m != nil {
				return m[1:]
			}
		}
	}
	for _, m := range slices.Backward(namedPath().FindAllStringSubmatch(reason, -1)) {
		paths = append(paths, m[1]+strings.TrimRight(m[2], ".")+m[3])
	}
	return paths
}
