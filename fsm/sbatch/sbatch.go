// Package sbatch parses the #SBATCH lines of a Slurm job script.
package sbatch

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Job is what the #SBATCH lines of a script request. A zero field was not specified.
type Job struct {
	Name      string
	TimeLimit time.Duration
	Nodes     int

	Tasks, TasksPerNode, TasksPerGPU, CPUsPerTask, CPUsPerGPU int

	// Memory is per machine. At most one of the three is set; all are in bytes.
	Memory, MemoryPerGPU, MemoryPerCPU uint64

	// HasGPUs is set if any option requests GPUs, even zero.
	HasGPUs                        bool
	GPUs, GPUsPerNode, GPUsPerTask int
	GPUType                        string
	// SharedGPUs is set by --gpu-bind=none: every task sees all GPUs of its machine.
	SharedGPUs bool

	// Array lists the task indexes in ascending order, and ArrayLimit is how many may run at once.
	Array      []int
	ArrayLimit int

	AfterOK, AfterAny, AfterNotOK []uint64

	// Resumable is false after --no-requeue, and true after --comment=resumable.
	Resumable *bool

	// Export is the value of --export.
	Export Export

	// Signal is nil without --signal.
	Signal *Signal

	// Ignored lists the options that have no effect, and Errors those that are invalid.
	Ignored, Errors []Note
}

// Signal is the signal that a job wants to get some time before its time limit.
type Signal struct {
	Name   string // such as SIGUSR1
	Before time.Duration
	Batch  bool // only the batch shell gets it
}

// Note is a remark on one option.
type Note struct {
	Line int // from 1
	// Option is the option as written, with its value.
	Option        string
	Message, Hint message.Message
}

// NodeCount returns the number of machines that the job needs.
func (j *Job) NodeCount() int {
	switch {
	case j.Nodes > 0:
		return j.Nodes
	case j.Tasks > 0 && j.TasksPerNode > 0:
		return divideUp(j.Tasks, j.TasksPerNode)
	case j.GPUs > 0 && j.GPUsPerNode > 0:
		return divideUp(j.GPUs, j.GPUsPerNode)
	}
	return 1
}

// GPUsOnNode returns the number of GPUs that the job needs on each machine.
func (j *Job) GPUsOnNode() int {
	nodes := j.NodeCount()
	switch {
	case j.GPUsPerNode > 0:
		return j.GPUsPerNode
	case j.GPUs > 0:
		return divideUp(j.GPUs, nodes)
	case j.TasksPerNode > 0:
		return j.GPUsPerTask * j.TasksPerNode
	}
	return j.GPUsPerTask * divideUp(max(1, j.Tasks), nodes)
}

// TaskCount returns the number of tasks on an allocation of nodes machines with gpus GPUs each,
// which may differ from the request. It returns 0 if the script specifies no tasks.
func (j *Job) TaskCount(nodes, gpus int) int {
	switch {
	case j.Tasks > 0 && nodes == j.NodeCount():
		return max(j.Tasks, nodes)
	case j.TasksPerNode > 0:
		return j.TasksPerNode * nodes
	case j.Tasks > 0:
		return divideUp(j.Tasks, j.NodeCount()) * nodes
	case j.TasksPerGPU > 0:
		return j.TasksPerGPU * max(1, gpus) * nodes
	case j.GPUsPerTask > 0:
		return max(1, gpus/j.GPUsPerTask) * nodes
	}
	return 0
}

func divideUp(a, b int) int { return (a + b - 1) / b }

// directive is the text of one #SBATCH line after that word.
type directive struct {
	line int
	text string
	// skipped says why Slurm does not read the line. It is zero for lines that count.
	skipped message.Message
}

func directives(script string) iter.Seq[directive] {
	return func(yield func(directive) bool) {
		number := 0
		inBody := false
		for line := range strings.Lines(strings.TrimPrefix(script, "\ufeff")) {
			number++
			trimmed := strings.TrimSpace(line)
			text, is := strings.CutPrefix(trimmed, "#SBATCH")
			if !is || (text != "" && !strings.ContainsRune(" \t-\u00a0", []rune(text)[0])) {
				inBody = inBody || (trimmed != "" && trimmed[0] != '#')
				continue
			}
			d := directive{line: number, text: text}
			switch {
			case inBody:
				d.skipped = message.New("sbatch.after_command")
			case line[0] != '#':
				d.skipped = message.New("sbatch.indented")
			}
			if !yield(d) {
				return
			}
		}
	}
}

// HasDirectives reports whether a script has #SBATCH lines that Slurm would read.
func HasDirectives(script string) bool {
	for d := range directives(script) {
		if d.skipped.IsZero() {
			return true
		}
	}
	return false
}

// Parse reads the #SBATCH lines before the first command of a script. As in Slurm, a later option
// replaces an earlier one.
func Parse(script string) *Job {
	j := &Job{}
	for d := range directives(script) {
		words, closed := split(d.text)
		whole := Note{Line: d.line, Option: strings.TrimSpace(d.text)}
		switch {
		case !d.skipped.IsZero():
			whole.Hint = d.skipped
			j.Ignored = append(j.Ignored, whole)
		case !closed:
			whole.Message, whole.Hint = message.New("sbatch.open_quote"), message.New("sbatch.hint_open_quote")
			j.Errors = append(j.Errors, whole)
		default:
			for len(words) > 0 {
				words = j.take(d.line, words)
			}
		}
	}
	return j
}

// take applies the first option in words, and returns the words after it.
func (j *Job) take(line int, words []string) []string {
	word, rest := words[0], words[1:]
	note := Note{Line: line, Option: word}
	name, value, hasValue := cutOption(word)
	if !hasValue && name != "" && len(rest) > 0 && !strings.HasPrefix(rest[0], "-") {
		value = rest[0]
		note.Option = word + " " + rest[0]
		rest = rest[1:]
	}
	if word == "hetjob" || word == "packjob" {
		note.Message, note.Hint = message.New("sbatch.heterogeneous"), message.New("sbatch.hint_heterogeneous")
		j.Errors = append(j.Errors, note)
		return rest
	}
	switch r := j.set(name, value); {
	case r.invalid:
		note.Message = message.New("sbatch.invalid_value")
		note.Hint = r.hint
		j.Errors = append(j.Errors, note)
	case r.ignored:
		note.Hint = r.hint
		j.Ignored = append(j.Ignored, note)
	}
	return rest
}

// cutOption returns the long name of an option, and the value that is attached to it. The name is
// empty if the word is not an option.
func cutOption(word string) (name, value string, hasValue bool) {
	if long, is := strings.CutPrefix(word, "--"); is {
		name, value, hasValue = strings.Cut(long, "=")
		return unabbreviated(name), value, hasValue
	}
	if len(word) < 2 || word[0] != '-' {
		return "", "", false
	}
	name, known := map[byte]string{
		'a': "array", 'c': "cpus-per-task", 'd': "dependency", 'G': "gpus", 'J': "job-name", 'N': "nodes", 'n': "ntasks", 't': "time",
		'C': "constraint", 'e': "error", 'H': "hold", 'o': "output", 'w': "nodelist",
	}[word[1]]
	if !known {
		name = word[:2]
	}
	return name, strings.TrimPrefix(word[2:], "="), len(word) > 2
}

// unabbreviated expands the abbreviations and aliases of long options that Slurm accepts.
func unabbreviated(name string) string {
	if name == "tasks-per-node" {
		return "ntasks-per-node"
	}
	// Each entry is an option and the length of its shortest unambiguous prefix.
	for _, o := range []struct {
		name     string
		shortest int
	}{
		{"job-name", 3}, {"array", 2}, {"dependency", 3}, {"ntasks-per-node", 12}, {"cpus-per-task", 10}, {"cpus-per-gpu", 10},
		{"mem-per-cpu", 9}, {"mem-per-gpu", 9}, {"gpus-per-node", 10}, {"gpus-per-task", 10},
	} {
		if len(name) >= o.shortest && strings.HasPrefix(o.name, name) {
			return o.name
		}
	}
	return name
}

// split splits a line into words. It removes quotes, backslashes and a trailing comment, and
// reports whether all quotes are closed.
func split(text string) (words []string, closed bool) {
	var word []rune
	var quote rune
	inWord, escaped := false, false
	for _, r := range text + " " {
		switch {
		case escaped:
			word = append(word, r)
			escaped = false
		case r == '\\' && quote != '\'':
			escaped, inWord = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word = append(word, r)
		case r == '"' || r == '\'':
			quote = r
			inWord = true
		case slices.Contains([]rune{' ', '\t', '\r', '\u00a0', '#'}, r):
			if inWord {
				words = append(words, string(word))
				word = nil
				inWord = false
			}
			if r == '#' {
				return words, true
			}
		default:
			word = append(word, r)
			inWord = true
		}
	}
	return words, quote == 0
}
