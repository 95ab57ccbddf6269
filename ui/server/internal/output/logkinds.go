package output

import (
	"bytes"
	"regexp"
	"strconv"
	"sync"

	"github.com/deveronica/cvlab/ui/api"
)

var sayWarning = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\bwarn(ing)?\b|\wwarning:|^\[?w\d{4} `)
})

var sayEpoch = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:\bepoch|에폭)(?:\(\w+\))?['"]?[\s:=\[(#]*(\d{1,9})\b`)
})

// finderOf returns a matcher for lowercased lines of the given kind, or nil for an unknown kind.
// For epochs, it matches each line whose epoch differs from the previous one, and records that
// epoch in out.
func finderOf(kind string, out *api.LogFound) func(line []byte) bool {
	switch kind {
	case "errors":
		return sayError().Match
	case "warnings":
		return func(line []byte) bool { return sayWarning().Match(line) || sayError().Match(line) }
	case "epochs":
		last := -1
		return func(line []byte) bool {
			if !bytes.Contains(line, []byte("epoch")) && !bytes.Contains(line, []byte("에폭")) {
				return false
			}
			m := sayEpoch().FindSubmatch(line)
			if m == nil {
				return false
			}
			epoch, _ := strconv.Atoi(string(m[1])) // at most nine digits
			if epoch == last {
				return false
			}
			last = epoch
			if len(out.Epochs) < maxFound {
				out.Epochs = append(out.Epochs, epoch)
			}
			return true
		}
	}
	return nil
}
