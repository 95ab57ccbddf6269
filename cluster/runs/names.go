package runs

import (
	"encoding/hex"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"
)

// escapeMark precedes the two hexadecimal digits of an escaped byte.
const escapeMark = string(utf8.RuneError)

var escapedByte = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(escapeMark + "[0-9A-F]{2}") })

// EscapePath returns the path under which a file on disk is listed, copied and requested. It
// changes only names that JSON or Windows would misread: those that are not UTF-8, such as CP949
// names from a ZIP archive, and those like ..\model.pt.
func EscapePath(onDisk string) string { return mapNames(onDisk, escapeName) }

// UnescapePath is the inverse of EscapePath. It leaves a name alone that EscapePath would not
// produce, so the result never has new separators or dots.
func UnescapePath(listed string) string {
	return mapNames(listed, func(name string) string {
		onDisk := escapedByte().ReplaceAllStringFunc(name, func(escaped string) string {
			b, _ := hex.DecodeString(escaped[len(escapeMark):]) // the pattern has checked it
			return string(b)
		})
		if escapeName(onDisk) != name {
			return name
		}
		return onDisk
	})
}

// mapNames applies change to each name in a path, unless all of them are plain.
func mapNames(path string, change func(string) string) string {
	if utf8.ValidString(path) && !strings.Contains(path, `\`) && !strings.Contains(path, escapeMark) {
		return path
	}
	names := strings.Split(path, "/")
	for i, name := range names {
		names[i] = change(name)
	}
	return strings.Join(names, "/")
}

func escapeName(name string) string {
	misleads := strings.Contains(name, `\`) && !fs.ValidPath(strings.ReplaceAll(name, `\`, "/"))
	if utf8.ValidString(name) && !misleads && !escapedByte().MatchString(name) {
		return name
	}
	var escaped []byte
	for name != "" {
		r, size := utf8.DecodeRuneInString(name)
		for _, b := range []byte(name[:size]) {
			if r == utf8.RuneError || r == '\\' {
				escaped = fmt.Appendf(escaped, "%s%02X", escapeMark, b)
			} else {
				escaped = append(escaped, b)
			}
		}
		name = name[size:]
	}
	return string(escaped)
}
