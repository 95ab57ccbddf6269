package code

import (
	"archive/tar"
	"strconv"
	"strings"
	"testing"
)

// An upload's name is a checksum and an offset, and cannot refer to another file.
func FuzzUploadName(f *testing.F) {
	for _, s := range []string{strings.Repeat("a", 64), strings.Repeat("0", 64) + "@12", "../x", strings.Repeat("A", 64), "@", strings.Repeat("0", 64) + "@+1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, name string) {
		sum, from, ok := entryName(&tar.Header{Name: name})
		if !ok {
			return
		}
		again := sum + "@" + strconv.FormatInt(from, 10)
		hasOtherForm := name != sum && name != again
		if len(sum) != 64 || strings.ContainsAny(sum, "/.\\") || from < 0 || hasOtherForm {
			t.Errorf("%q is %q from %d on", name, sum, from)
		}
	})
}
