package runs

import "strings"

// OutsideDir is the directory of a run with the checkpoints that an attempt has saved elsewhere on
// its machine, by their absolute paths. They are copied after its end, and are not inherited.
const OutsideDir = "cvlab-outside"

// A text with one of these suffixes stands in OutsideDir for a checkpoint that has no copy.
const (
	NotCopied   = ".not-copied.txt"
	Overwritten = ".overwritten.txt" // another run or program has written it too
)

// IsOutside reports whether a path of a run is OutsideDir, or is in it.
func IsOutside(name string) bool { return strings.HasPrefix(name+"/", OutsideDir+"/") }

// Uncopied returns the checkpoint for which a file stands, and the suffix that says why. The suffix
// is empty for any other file.
func Uncopied(name string) (checkpoint, suffix string) {
	for _, suffix := range []string{NotCopied, Overwritten} {
		if checkpoint, found := strings.CutSuffix(name, suffix); found && IsOutside(name) {
			return checkpoint, suffix
		}
	}
	return name, ""
}
