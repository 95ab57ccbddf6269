package proc

import (
	"os"
	"strings"
)

// Mount is a mounted file system.
type Mount struct {
	Point   string
	Root    string // the directory of the file system that appears at Point
	Type    string
	Options string // of the file system, separated by commas
	Shared  bool   // mounts below it propagate to other namespaces
	Slave   bool   // it receives the mounts of another namespace
}

// Mounts returns the mounts that a process sees. Of several on one point, the last is visible.
func (d Dir) Mounts() (mounts []Mount, err error) {
	table, err := os.ReadFile(d.Path("mountinfo"))
	for line := range strings.Lines(string(table)) {
		before, after, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " - ")
		mount, system := strings.SplitN(before, " ", 6), strings.SplitN(after, " ", 3)
		if len(mount) == 6 && len(system) == 3 {
			mounts = append(mounts, Mount{
				Point: UnescapeMount(mount[4]), Root: UnescapeMount(mount[3]),
				Type: system[0], Options: system[2], Shared: strings.Contains(mount[5], " shared:"),
				Slave: strings.Contains(mount[5], " master:"),
			})
		}
	}
	return mounts, err
}

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// UnescapeMount decodes the escapes that mountinfo and fstab use for white space and backslashes.
func UnescapeMount(path string) string { return mountEscapes.Replace(path) }
