package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

func namePath(dataDir string) string { return filepath.Join(dataDir, "name") }

// ReadName returns the name that the node was last given, or "" if it uses the host name.
func ReadName(dataDir string) string {
	text, _ := os.ReadFile(namePath(dataDir)) // without the file, the host name applies
	return strings.TrimSuffix(string(text), "\n")
}

// KeepName records the node's name for starts that specify none. A name that equals the host name
// is not recorded, so that it follows the host name again.
func KeepName(dataDir, name, hostname string) error {
	var err error
	if name == hostname {
		err = os.Remove(namePath(dataDir))
	} else if name != ReadName(dataDir) {
		err = atomicfile.Write(namePath(dataDir), []byte(name+"\n"), 0o600)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("record the node's name: %w", err)
	}
	return nil
}
