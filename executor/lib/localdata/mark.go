package localdata

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"
)

// Mark returns a text by which any machine can tell a directory from a copy of it, or "" if it
// finds no file. It has the inode numbers of the directory and one file, which a file server
// preserves, and the file's modification time and name.
func Mark(dir string) string {
	pending := []string{"."}
	for opened := 0; len(pending) > 0 && opened < maxDirs; opened++ {
		at := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		for _, e := range Entries(filepath.Join(dir, at)) {
			switch name := filepath.Join(at, e.Name()); {
			case IsPlaceholder(e.Name()) || IsVolatile(e.Name()) || !utf8.ValidString(name):
			case e.IsDir():
				pending = append(pending, name)
			default:
				return markOf(dir, name)
			}
		}
	}
	return ""
}

// HasMark reports whether dir is the directory for which Mark returned mark.
func HasMark(dir, mark string) bool {
	_, file, ok := strings.Cut(mark, " ")
	return ok && markOf(dir, file) == mark
}

func markOf(dir, file string) string {
	top, topErr := os.Stat(dir)
	info, err := os.Lstat(filepath.Join(dir, file))
	if topErr != nil || err != nil {
		return ""
	}
	return fmt.Sprintf("%x.%x.%x %s", inode(top), inode(info), info.ModTime().UnixNano(), file)
}
