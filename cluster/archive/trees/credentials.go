package trees

import (
	"os"
	"path"
	"regexp"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm/credential"
)

var (
	hubToken = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\bhf_[A-Za-z0-9]{30,}`) })
	urlLogin = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`://[^/\s:@]+:[^/\s@]+@`) })
)

// isCredential reports whether the file at an absolute path must not travel. It calls read only if
// the name is not conclusive.
func isCredential(kind Kind, file string, size int64, read func() []byte) bool {
	base := path.Base(file)
	// Packages ship keys and certificate stores for their tests and defaults, and those are public.
	packaged := kind == Environment && (strings.Contains(file, "/lib/python") ||
		strings.Contains(file, "/site-packages/") || strings.Contains(file, "/dist-packages/"))
	switch {
	case credential.IsFile(file):
		ext := path.Ext(base)
		return !packaged || (ext != ".p12" && ext != ".pfx" && ext != ".jks")
	case strings.HasSuffix(file, "huggingface/stored_tokens"):
		return true
	case (base == "token" || base == "stored_tokens") && hasHub(path.Dir(file)):
		return true // also the token of a mirror, which may have any form
	case packaged || size == 0 || size > credential.MostRead:
		return false
	case strings.HasSuffix(file, "/.git/config"):
		return urlLogin().Match(read())
	case mayHoldToken(base):
		// HF_HOME can have any name, so the content identifies its token.
		text := read()
		return hubToken().Match(text) || credential.InFile(file, text)
	}
	return credential.MayBeFile(file) && credential.InFile(file, read())
}

// hasHub reports whether dir looks like an HF_HOME.
func hasHub(dir string) bool {
	info, err := os.Stat(path.Join(dir, "hub"))
	return err == nil && info.IsDir()
}

func mayHoldToken(name string) bool {
	name = strings.TrimSuffix(strings.ToLower(name), ".txt")
	return strings.HasSuffix(name, "token") || strings.HasSuffix(name, "tokens")
}
