//go:build linux

package systemd

import (
	"os"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// InstalledWords returns the command line of an installed unit, or nil if there is none.
func InstalledWords(path string) []string {
	return unitLine(path, "ExecStart=", strings.NewReplacer("%%", "%", "$$", "$"))
}

// unitLine returns the words of the line that starts with begin in an installed unit, or nil if
// there is no such line.
func unitLine(path, begin string, plain *strings.Replacer) []string {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(text)) {
		if rest, is := strings.CutPrefix(line, begin); is {
			list, _ := cmdline.SplitWords(plain.Replace(rest))
			return list
		}
	}
	return nil
}

// InstalledData returns the data directory of an installed unit, or "" if it is unknown.
func InstalledData(path string) string {
	list := InstalledWords(path)
	if i := slices.Index(list, "--data") + 1; i > 0 && i < len(list) {
		return list[i]
	}
	return ""
}

// InstalledMount returns the mount that an installed unit expects, or "" if there is none.
func InstalledMount(path string) string {
	disk, _ := strings.CutPrefix(strings.Join(unitLine(path, "Environment=", strings.NewReplacer("%%", "%")), ""), DataMountVariable+"=")
	return disk
}
