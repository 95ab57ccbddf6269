//go:build linux

package systemd

import (
	"os"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
)

// InstalledWords gives the command in an installed unit, nil if there is none.
func InstalledWords(path string) []string {
	return unitLine(path, "ExecStart=", strings.NewReplacer("%%", "%", "$$", "$"))
}

// unitLine gives the words of a line in an installed unit, nil if there is no such line.
func unitLine(path, begin string, plain *strings.Replacer) []string {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(text)) {
		if rest, is := strings.CutPrefix(line, begin); is {
			list, _ := term.SplitWords(plain.Replace(rest))
			return list
		}
	}
	return nil
}

// InstalledData gives the data directory of an installed unit, "" if it is not known.
func InstalledData(path string) string {
	list := InstalledWords(path)
	if i := slices.Index(list, "--data") + 1; i > 0 && i < len(list) {
		return list[i]
	}
	return ""
}

// InstalledMount gives the disk that an installed unit expects, "" for none.
func InstalledMount(path string) string {
	disk, _ := strings.CutPrefix(strings.Join(unitLine(path, "Environment=", strings.NewReplacer("%%", "%")), ""), DataMountVariable+"=")
	return disk
}
