package fsm

import (
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// AnonymousScript is the name of a script that was submitted without a command.
const AnonymousScript = "script"

// maxProgramText is how much of a command line is searched for its programs.
const maxProgramText = 4 << 10

// resumeKey returns the name under which the state records whether a program resumes.
func (s *Spec) resumeKey() string {
	onResume := strings.TrimPrefix(s.OnResume, OnResumeAuto)
	if s.Fingerprint == "" && onResume == "" {
		return s.ResumeProgram()
	}
	return fmt.Sprintf("%s#%.8x", s.ResumeProgram(), sha256.Sum256([]byte(s.Fingerprint+" "+onResume)))
}

// ResumeProgram returns the script or Python module of each command, such as "train.py". Program is
// the same for all scripts that ".venv/bin/python" or "python -m torch.distributed.run" starts.
func (s *Spec) ResumeProgram() string {
	if s.Script != "" && len(s.Command) > 0 && s.Command[0] == AnonymousScript {
		return fmt.Sprintf("%s %.4x", AnonymousScript, sha256.Sum256([]byte(s.Script)))
	}
	line := s.Shell
	if i := slices.IndexFunc(s.Command, func(w string) bool { return w == "-c" || w == "-lc" }); i > 0 && i+1 < len(s.Command) && isShell(s.Command[i-1]) {
		line = s.Command[i+1]
	}
	commands := [][]string{s.Command}
	if line != "" {
		commands = nil
		line = strings.ReplaceAll(line[:min(len(line), maxProgramText)], "\\\n", " ")
		for command := range strings.FieldsFuncSeq(line, func(r rune) bool { return strings.ContainsRune("&|;\n", r) }) {
			commands = append(commands, strings.Fields(command))
		}
	}
	var names []string
	for _, words := range commands {
		if name := scriptIn(words); name != "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return s.Program()
	}
	return message.Clip(strings.ToValidUTF8(strings.Join(names, " "), "\uFFFD"), maxProgram)
}

func isShell(word string) bool {
	return slices.Contains([]string{"sh", "bash", "dash", "zsh"}, path.Base(word))
}

// scriptIn returns the script or Python module that a command runs, or "" if it names none.
func scriptIn(words []string) string {
	for i, word := range words {
		word = strings.Trim(word, `"'`)
		switch {
		case i > 0 && words[i-1] == "-m" && !isLauncher(word):
			return word
		case strings.HasPrefix(word, "-") || strings.Contains(word, "="):
		case slices.Contains([]string{".py", ".sh", ".bash", ".sbatch", ".slurm", ".ipynb", ".R", ".jl"}, path.Ext(word)):
			return path.Clean(word)
		}
	}
	return ""
}

// isLauncher reports whether a Python module only starts the program that follows it.
func isLauncher(module string) bool {
	top, _, _ := strings.Cut(module, ".")
	return slices.Contains([]string{"torch", "accelerate", "deepspeed", "cProfile"}, top)
}
