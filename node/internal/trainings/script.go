package trainings

import (
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/shells"
)

var (
	scriptFile = pattern(`\.(?:sh|bash|zsh|ksh|sbatch|slurm|job)$`)
	pythonName = pattern(`^(?:i?python|pypy)[\d.]*$|^torchrun$|\.py$`)
	// inlineFlag matches the shell option that is followed by commands, such as -c or -lc.
	inlineFlag = pattern(`^-[a-z]*c$`)
	// hidesStatus matches the operators after which a command's failure may go unnoticed.
	hidesStatus = pattern("[;|`\n]|\\$\\(|(?:^|[^&>])&(?:[^&>]|$)")
)

// IsScript reports whether a shell decides an experiment's exit code. A Python program that exits
// with 0 has handled the errors that it printed.
func IsScript(s *fsm.Spec) bool {
	if s.Script != "" {
		return true
	}
	if s.Shell != "" {
		return isScriptText(s.Shell)
	}
	return runsScript(s.Command)
}

func isScriptText(text string) bool {
	text = strings.TrimSpace(strings.ReplaceAll(text, "\\\n", " "))
	return hidesStatus().MatchString(text) ||
		slices.ContainsFunc(strings.Split(text, "&&"), func(command string) bool { return runsScript(strings.Fields(command)) })
}

// runsScript looks for the first word that names a shell or Python, which skips wrappers such as
// env, nice and "uv run".
func runsScript(words []string) bool {
	program := true // no word other than env and its variables has been seen
	for i, word := range words {
		name := path.Base(strings.Trim(word, `"'`))
		switch {
		case strings.Contains(word, "=") || name == "env":
			continue
		case pythonName().MatchString(name):
			return false
		case shells.Is(name) || scriptFile().MatchString(name):
			if i+3 == len(words) && inlineFlag().MatchString(words[i+1]) {
				return isScriptText(words[i+2])
			}
			return true
		case program && strings.Contains(word, "/") && !path.IsAbs(word) && !strings.Contains(word, "bin/"):
			return true // such as ./train
		}
		program = false
	}
	return false
}
