package outcome

import (
	"bufio"
	"bytes"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// A shell script exits with the code of its last command, so it can complete although its training
// never ran. This file finds the traces of that in the output.

var (
	shellName  = pattern(`^(?:ba|da|z|k|mk|a|c|tc|fi)?sh$|\.(?:sh|bash|zsh|ksh|sbatch|slurm|job)$`)
	pythonName = pattern(`^(?:i?python|pypy)[\d.]*$|^torchrun$|\.py$`)
	// inlineFlag matches the shell option that is followed by commands, such as -c or -lc.
	inlineFlag = pattern(`^-[a-z]*c$`)
	// hidesStatus matches the operators after which a command's failure may go unnoticed.
	hidesStatus = pattern("[;|`\n]|\\$\\(|(?:^|[^&>])&(?:[^&>]|$)")

	// notFound matches a shell's report of a missing command or file.
	notFound = pattern(strings.Join([]string{
		// bash and its translations: "job.sh: line 3: srun: command not found"
		`\S ?[:：].+[:：] ?(?:command not found|명령어?[을를] 찾을 수 없(?:음|습니다)|(?:Kommando|Befehl) nicht gefunden|` +
			`commande introuvable|orden no encontrada|no se encontró la orden|comando não encontrado|comando non trovato|` +
			`команда не найдена|コマンドが見つかりません|未找到命令|命令找不到)\.?$`,
		// dash, BusyBox and ksh: "job.sh: 3: srun: not found"
		`(?:\S: (?:line )?\d+|^\S*sh(?:\[\d+\])?): \S.*: not found$`,
		// zsh: "job.sh:3: command not found: srun"
		`\S(?::\d+|sh): (?:command not found|no such file or directory): \S`,
		// tcsh
		`^\S+: Command not found\.$`,
		// a program that is given by its path, or started through env
		`(?:\S: line \d+|^\S*env): \S+: (?:No such file or directory|cannot execute: required file not found)$`,
		`^\S*python[\d.]*: (?:can't open file |No module named )`,
	}, "|"))
	// syntaxError matches the only exceptions that Python prints without a traceback header.
	syntaxError = pattern(`^(?:Syntax|Indentation|Tab)Error: `)
)

// notFoundWords has a part of each alternative of notFound. Searching for these is much faster.
var notFoundWords = [][]byte{
	[]byte("not found"), []byte("o such file"), []byte("No module"), []byte("can't open"), []byte("찾을 수"),
	[]byte("gefunden"), []byte("introuvable"), []byte("encontr"), []byte("trovato"), []byte("найдена"),
	[]byte("見つかり"), []byte("命令"),
}

const tracebackHeader = "Traceback (most recent call last)"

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
		case shellName().MatchString(name):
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

// Problem is a place in the output that shows a failed command.
type Problem struct {
	Offset    int64 // of the line's first byte
	traceback bool
}

// searchedBytes is how much of the start and of the end of the output FindProblem reads.
const searchedBytes = 128 << 20

// FindProblem returns the first missing command or Python traceback in an output of the given size.
func FindProblem(output io.ReaderAt, size int64) (Problem, bool) {
	if size <= 2*searchedBytes {
		return search(output, 0, size)
	}
	if p, found := search(output, 0, searchedBytes); found {
		return p, true
	}
	return search(output, size-searchedBytes, searchedBytes)
}

func search(output io.ReaderAt, offset, n int64) (Problem, bool) {
	r := bufio.NewReaderSize(io.NewSectionReader(output, offset, n), TailSize)
	harmless := false // the previous line announces a traceback that ends no program
	for {
		line, err := r.ReadSlice('\n')
		if len(line) == 0 && err != nil {
			return Problem{}, false
		}
		// Skip what a progress bar has overwritten.
		skip := bytes.LastIndexByte(bytes.TrimRight(line, "\r\n"), '\r') + 1
		p, text := Problem{Offset: offset + int64(skip)}, line[skip:]
		switch {
		case bytes.Contains(text, []byte(tracebackHeader)):
			p.traceback = true
			if !harmless {
				return p, true
			}
		case bytes.Contains(text, []byte("Error")) && syntaxError().MatchString(shownLines(text)[0]):
			p.traceback = true
			return p, true
		case slices.ContainsFunc(notFoundWords, func(w []byte) bool { return bytes.Contains(text, w) }) && notFound().MatchString(shownLines(text)[0]):
			return p, true
		}
		harmless = bytes.Contains(text, []byte("Exception ignored ")) || bytes.HasPrefix(text, []byte("--- Logging error"))
		offset += int64(len(line))
	}
}

// Describe returns the message for a problem. text is the output from its Offset on, with secrets
// masked; it is empty if the output may not be shown.
func (p Problem) Describe(text []byte) message.Message {
	lines := shownLines(text)
	switch {
	case len(text) == 0:
		return message.New("exit.command_failed")
	case !p.traceback:
		return message.New("exit.command_not_found", "line", clipLine(lines[0]))
	}
	if strings.Contains(lines[0], tracebackHeader) {
		lines[0] = tracebackHeader // without the rest of a progress bar
	}
	line := lines[0]
	if found := exceptions(lines); len(found) > 0 {
		line = found[0].text
	}
	return message.New("exit.traceback", "line", clipLine(line))
}
