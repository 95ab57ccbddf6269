package submit

import (
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sbatch"
	"github.com/deveronica/cvlab/fsm/spec"
)

// maxConfig is the API's limit, doubled for UTF-16. Reading one extra byte lets the server reject
// an oversized config with its own message.
const maxConfig = 2<<20 + 1

// readConfig reads a config file, or standard input for "-".
func readConfig(ios *term.IO, file string) (string, error) {
	if runner := map[string]string{".py": "python", ".sh": "bash"}[filepath.Ext(file)]; runner != "" {
		return "", isProgram(runner, file)
	}
	text, err := readText(ios, file, "config")
	if err != nil {
		return "", err
	}
	line, _, _ := strings.Cut(spec.UnixText(text), "\n")
	switch script, is := strings.CutPrefix(line, "#!"); {
	case strings.TrimSpace(spec.UnixText(text)) == "":
		return "", exitcode.Usagef("%s is empty. A config is a YAML file of key: value lines", inputName(file))
	case is && file != "-":
		return "", isProgram(interpreter(script), file)
	}
	return text, nil
}

// readText reads and decodes a file, or standard input for "-". kind names its content in errors.
func readText(ios *term.IO, file, kind string) (string, error) {
	in := ios.Stdin
	if file != "-" {
		f, err := os.Open(filepath.Clean(file))
		if err != nil {
			return "", exitcode.Usagef("Cannot read the %s: %w", kind, err)
		}
		defer f.Close()
		in = f
	}
	data, err := io.ReadAll(io.LimitReader(in, maxConfig))
	if err != nil {
		return "", fmt.Errorf("read the %s: %w", kind, err)
	}
	return decodeText(inputName(file), data)
}

func inputName(file string) string {
	if file == "-" {
		return "standard input"
	}
	return file
}

// decodeText returns the text of a file, or an error with the first line that is not UTF-8.
func decodeText(name string, data []byte) (string, error) {
	text := spec.Decode(data)
	isCut := len(data) == maxConfig // perhaps within a character
	if line := spec.InvalidLine(text); line > 0 && !isCut {
		return "", exitcode.Usagef("%s", message.New("config.file_not_utf8", "file", name, "line", line).In(cli.Language()))
	}
	return text, nil
}

func isProgram(runner, file string) error {
	if sbatch.HasDirectives(head(file, maxScript)) {
		return exitcode.Usagef("%s is a Slurm job script, not a config. Run it with: cvlab run --sbatch %s", file, file)
	}
	return exitcode.Usagef("%s is a script, not a config. Run it with: cvlab run -- %s %s", file, runner, file)
}

// interpreter returns the program named in a script's shebang line: "/usr/bin/env -S python3 -u"
// yields python3.
func interpreter(line string) string {
	for word := range strings.FieldsSeq(line) {
		if name := path.Base(word); name != "env" && !strings.HasPrefix(name, "-") {
			return name
		}
	}
	return "sh"
}
