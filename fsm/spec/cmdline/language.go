package cmdline

import (
	"path"
	"strings"
)

// Language is a programming language other than Python and the shell.
type Language string

// The languages that a command may start without naming a source.
const (
	Compiled Language = "compiled"
	MATLAB   Language = "MATLAB"
)

// LanguageOf returns the Language of a source, or "".
func LanguageOf(name string) Language {
	switch strings.ToLower(path.Ext(name)) {
	case ".c", ".cc", ".cpp", ".cu", ".h", ".hpp", ".rs", ".go":
		return Compiled
	case ".m":
		return MATLAB
	case ".r", ".rmd":
		return "R"
	case ".jl":
		return "Julia"
	case ".lua":
		return "Lua"
	}
	return ""
}
