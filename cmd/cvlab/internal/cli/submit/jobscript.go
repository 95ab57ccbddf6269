package submit

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/shells"
	"github.com/deveronica/cvlab/fsm/sbatch"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// stdinScript is the name of a script that was read from standard input.
const stdinScript = "stdin"

// addJobScript completes an --sbatch request from the script's file name and arguments. After "--",
// a command that names no script runs as it is, like sbatch --wrap.
func addJobScript(ctx context.Context, ios *term.IO, r *api.AddRequest, args []string, isCommand bool) error {
	if len(args) > 1 && shells.IsPOSIX(args[0]) && isFile(args[1]) {
		args = args[1:]
	}
	if len(args) == 0 {
		if term.IsTerminal(ios.Stdin) {
			return exitcode.Usagef("Expected a job script: cvlab run --sbatch job.sh")
		}
		args = []string{"-"}
	}
	name := args[0]
	if isCommand && name != "-" && (!isFile(name) || strings.Contains(head(name, 256), "\x00")) {
		r.Command = args
		return addStdin(ctx, ios, r)
	}
	text, err := readText(ios, name, "script")
	if err != nil {
		return err
	}
	if strings.TrimSpace(spec.UnixText(text)) == "" {
		return exitcode.Usagef("%s is empty. A job script has #SBATCH lines and commands", inputName(name))
	}
	if ext := filepath.Ext(name); (ext == ".yaml" || ext == ".yml") && len(args) == 1 {
		r.Config = text
		return nil
	}
	name = filepath.ToSlash(name)
	switch {
	case name == "-":
		name = stdinScript
	case isFile(name) && filepath.IsLocal(name) && !strings.Contains(name, "/"):
		name = "./" + name // as a command names a file
	}
	r.Script = text
	r.Command = append([]string{name}, args[1:]...)
	return nil
}

// isScriptText reports whether a text from standard input is a script. Anything doubtful counts as
// a config, so that a typo in a config is reported and not executed.
func isScriptText(text string) bool {
	text = spec.UnixText(text)
	if spec.IsSettings(text) {
		return false
	}
	if strings.HasPrefix(text, "#!") || sbatch.HasDirectives(text) {
		return true
	}
	if _, err := spec.Make(spec.Request{Config: text}, nil); err == nil && !regexp.MustCompile(`^(\s*(#.*)?\n)*(echo|printf) `).MatchString(text) {
		return false
	}
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		_, err := exec.LookPath(words[0])
		known := regexp.MustCompile(`^(cd|set|export|source|\.|for|if|while|echo|module|conda|srun|torchrun|python[0-9.]*|\./.+|[A-Z_][A-Z0-9_]*=.*)$`)
		isCommand := err == nil || known.MatchString(words[0])
		return isCommand && (len(words) == 1 || (words[1] != ":" && words[1] != "="))
	}
	return false
}

// shellWords splits a script into words, without its comments.
func shellWords(script string) []string {
	var words []string
	for line := range strings.Lines(spec.UnixText(script)) {
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			words = append(words, strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(betweenWords+"=,", r) })...)
		}
	}
	return words
}

// maxNestedScripts limits how many scripts are read to find out what a command runs.
const maxNestedScripts = 50

// shellScripts returns the texts of the shell scripts and makefiles that a submission runs,
// directly or through other scripts. It is a guess from the words that name files.
func shellScripts(r *api.AddRequest, h submittedCommand) []string {
	var texts []string
	words := slices.Concat(h.words, shellWords(strings.Join(h.words, " ")))
	for _, text := range []string{r.Script, r.Stdin} {
		if text != "" {
			texts, words = append(texts, text), append(words, shellWords(text)...)
		}
	}
	seen := map[string]bool{}
	for i := 0; i < len(words) && len(texts) < maxNestedScripts; i++ {
		file := expandHome(words[i])
		if strings.HasPrefix(file, "$") { // such as $SLURM_SUBMIT_DIR/train.sh
			_, file, _ = strings.Cut(file, "/")
		}
		if file == "make" {
			words = append(words, "Makefile", "makefile")
		}
		if seen[file] {
			continue
		}
		seen[file] = true
		if !isFile(file) || environmentOf(file) != "" {
			continue
		}
		text := spec.UnixText(head(file, maxScript))
		first, _, _ := strings.Cut(text, "\n")
		shebang, is := strings.CutPrefix(first, "#!")
		runsInShell := (is && shells.IsPOSIX(interpreter(shebang))) || (i > 0 && shells.IsPOSIX(words[i-1]))
		hasShellSuffix := slices.Contains([]string{".sh", ".bash", ".sbatch", ".slurm"}, filepath.Ext(file))
		if runsInShell || hasShellSuffix || strings.EqualFold(file, "Makefile") {
			texts, words = append(texts, text), append(words, shellWords(text)...)
		}
	}
	return texts
}

// withScriptFiles adds to a command the local files that only its scripts name, so that they are
// shipped: the first file, which is enough to ship the directory, and the environments.
func withScriptFiles(r *api.AddRequest, h submittedCommand) submittedCommand {
	if h.kit || len(h.words) == 0 {
		return h
	}
	var more []string
	home, _ := os.UserHomeDir() // without one, no directory is the home
	cwd, _ := os.Getwd()        // codeDir reports the error
	for _, word := range shellWords(r.Script + "\n" + r.Stdin) {
		module, _, _ := strings.Cut(word, ".")
		for _, file := range []string{word, module + ".py", module + "/__init__.py"} {
			if len(more) == 0 && cwd != home && cwd != "/" && filepath.IsLocal(file) && isFile(file) && slices.Contains([]string{".py", ".sh", ".yaml", ".yml", ".json"}, filepath.Ext(file)) {
				more = append(more, file)
			}
		}
	}
	for _, word := range shellWords(strings.Join(shellScripts(r, h), "\n")) {
		if filepath.IsLocal(word) && environmentOf(word) != "" && isFile(word) {
			more = append(more, word)
		}
	}
	if h.shell && len(more) > 0 {
		h.words = []string{h.words[0] + "\n" + strings.Join(more, " ")}
	} else {
		h.words = slices.Concat(h.words, more)
	}
	return h
}

// suggestSbatch points out a Slurm job script that is submitted as an ordinary command.
func suggestSbatch(ios *term.IO, r *api.AddRequest, h submittedCommand) {
	if r.Sbatch || r.Script != "" || h.kit || strings.Contains(r.Config, "sbatch:") {
		return
	}
	scripts := shellScripts(r, h)
	name := "job.sh"
	if i := slices.IndexFunc(h.words, func(word string) bool { return isFile(word) && sbatch.HasDirectives(head(word, maxScript)) }); i >= 0 {
		name = h.words[i]
		scripts = append(scripts, head(h.words[i], maxScript))
	}
	switch {
	case slices.ContainsFunc(scripts, sbatch.HasDirectives):
		fmt.Fprintf(ios.Stderr, "note: the script's #SBATCH lines are ignored, and srun is not available. To use them: cvlab run --sbatch %s\n", term.Plain(name))
	case slices.Contains(shellWords(strings.Join(append(scripts, h.words...), "\n")), "srun"):
		fmt.Fprintln(ios.Stderr, "note: srun is available only in runs that are submitted with --sbatch")
	}
}
