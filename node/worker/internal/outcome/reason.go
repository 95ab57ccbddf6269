package outcome

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/fsm/message"
)

// The reason for a failure is the output line that best explains it, which is usually not the last
// one. Launchers append a frame and a summary, shells and progress bars print more, and Python
// prints every exception in a chain.

var (
	// exception matches the last line of a traceback: "ModuleNotFoundError: No module named 'x'",
	// "torch.cuda.OutOfMemoryError: …", "KeyboardInterrupt".
	exception = pattern(`^(?:[A-Za-z_][\w.]*\.)?[A-Z]\w*(?:Error|Exception|Interrupt|Exit|Warning|Failure|Timeout|Expired|Refused|NotFound|OutOfMemory|Stop\w*)(?::\s.*|:)?$`)
	// anyException matches that line for an exception with an arbitrary name. It applies only
	// directly after a traceback.
	anyException = pattern(`^[A-Za-z_][\w.]*(?::\s.*)?$`)
	// rankPrefix matches the prefixes that launchers add to the lines of their ranks, such as
	// "[rank1]: ", "[0]:" and "[default0]:".
	rankPrefix = pattern(`^(?:\[(?:rank|default|worker)?\d+\]:? ?|\(\w+ pid=\d+(?:, ip=[^)]*)?\) )`)
	// notable matches error messages of programs other than Python.
	notable = pattern(`(?i)^(?:\S*(?:sh|bash): .*(?:not found|no such file|syntax error|permission denied|cannot open|illegal option|unbound variable)|.*: command not found|.*(?:bus error|segmentation fault).*|(?:fatal|error|panic)(?: error)?: .+|.*\berror: .+|.*: (?:no such file or directory|permission denied|no space left on device)$|terminate called .*|.*assertion .* failed.*)`)
	// empty matches lines that are uninformative on their own: frames, progress bars and launcher
	// summaries.
	empty = pattern(`^[\W_]*$|\d+%\|.*\||^\s*\d+%|^(?:traceback: ?)?.*to enable traceback see: |^Root Cause|^Failures:|^\s*<(?:NO_OTHER_FAILURES|no_other_failures)>|^\s*(?:time|host|rank|exitcode|error_file|traceback)\s*: `)
	// consequence matches secondary exceptions, raised by a launcher, a rank whose peer is gone, or
	// a parent of the process that failed.
	consequence = pattern(`ChildFailedError|ProcessRaisedException|ProcessExitedException|CalledProcessError|Connection (?:closed|reset) by peer|Connection refused|Broken pipe|NCCL.*(?:timeout|remote process exited|unhandled system error)|DistBackendError|DistNetworkError|Watchdog caught collective|SignalException|DataLoader worker .* (?:exited|killed)`)
	// rootSignal matches torchrun's summary of a rank that was killed by a signal before any other
	// rank failed. Such a rank leaves no traceback.
	rootSignal = pattern(`(?s)\nRoot Cause .*?\n\s*rank\s*: (\d+) .*?\n\s*traceback\s*: (Signal \d+ \((\w+)\)) received`)
	// sharedMemory matches the errors that PyTorch and others print when /dev/shm is full.
	sharedMemory = pattern(`(?i)shared memory|/dev/shm|\bshm\b`)
)

// These lines link chained exceptions. The exception before them is the cause.
const (
	during = "During handling of the above exception, another exception occurred:"
	direct = "The above exception was the direct cause of the following exception:"
)

// pattern compiles a regular expression on first use.
func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// reasonOf returns the output line that explains a failure, or else the last informative line.
func reasonOf(tail []byte) string {
	lines := shownLines(tail)
	if found := complaint(lines); found != "" {
		return found
	}
	for _, line := range slices.Backward(lines) {
		if text := strings.TrimSpace(line); !empty().MatchString(text) {
			return clipLine(text)
		}
	}
	return LastLine(tail)
}

// complaint returns the line that describes the error, or "" if there is none.
func complaint(lines []string) string {
	found := causeOf(exceptions(lines))
	if consequence().MatchString(found) {
		found = cmp.Or(signalledRank(lines), found)
	}
	if found != "" {
		return clipLine(found)
	}
	for _, line := range slices.Backward(lines) {
		if text := strings.TrimSpace(line); notable().MatchString(text) && !empty().MatchString(text) {
			return clipLine(text)
		}
	}
	return ""
}

// signalledRank names the torchrun rank that was killed by a signal, and the signal. It returns ""
// if there is none.
func signalledRank(lines []string) string {
	summary := rootSignal().FindStringSubmatch(strings.Join(lines, "\n"))
	if summary == nil {
		return ""
	}
	rank := summary[1]
	signal := summary[2]
	name := summary[3]
	if name == "SIGABRT" { // NCCL and gloo abort a rank whose peer is gone
		for _, line := range lines {
			if !strings.Contains(line, "ChildFailedError") && !exception().MatchString(line) && consequence().MatchString(line) {
				return strings.TrimSpace(line)
			}
		}
	}
	return "rank " + rank + ": " + signal
}

// killed returns a message with the signal that killed a program and the error that it printed
// before.
func killed(sig unix.Signal, tail []byte) message.Message {
	said := complaint(shownLines(tail))
	name := unix.SignalName(sig)
	switch {
	case sig == unix.SIGBUS && sharedMemory().Match(tail):
		return message.New("job.shared_memory_full", "signal", int(sig), "name", name)
	case said != "":
		return message.New("job.killed_by_signal_output", "signal", int(sig), "name", name, "output", said)
	}
	return message.New("job.killed_by_signal", "signal", int(sig), "name", name)
}

// shownLines returns the lines as a terminal would show them, without launcher prefixes.
func shownLines(tail []byte) []string {
	lines := terminalLines(tail)
	for i, text := range lines {
		lines[i] = strings.TrimRight(rankPrefix().ReplaceAllString(text, ""), " \t")
	}
	return lines
}

// raised is one exception found in the output.
type raised struct {
	text string
	led  bool // it led to the next exception
}

// exceptions returns the final exception of each traceback, in order.
func exceptions(lines []string) (found []raised) {
	inside := false
	for i, line := range lines {
		switch {
		case strings.Contains(line, "Traceback (most recent call last)") && !strings.HasPrefix(line, " "): // it may follow a prompt
			inside = true
		case strings.HasPrefix(line, during) || strings.HasPrefix(line, direct):
			if len(found) > 0 {
				found[len(found)-1].led = true
			}
		case line == "" || strings.HasPrefix(line, " ") || empty().MatchString(line):
		case inside && anyException().MatchString(line), exception().MatchString(line):
			found = append(found, raised{text: sentence(lines[i:])})
			inside = false
		}
	}
	return found
}

// sentence joins an exception with its continuation lines. YAML errors print the context first,
// then the problem and its location.
func sentence(lines []string) string {
	text := lines[0]
	name, _, _ := strings.Cut(text, ":")
	if !strings.Contains(name, "yaml.") {
		if strings.HasSuffix(text, ":") && len(lines) > 1 {
			text += " " + strings.TrimSpace(lines[1])
		}
		return text
	}
	for _, line := range lines[1:] {
		if line == "" || strings.HasPrefix(line, "Traceback") || len(text) > maxLastLine {
			break
		}
		text += " " + strings.TrimSpace(line)
	}
	return text
}

// causeOf selects the root cause: the first non-secondary exception in the newest chain that has
// one.
func causeOf(all []raised) string {
	var chains [][]raised
	for i, r := range all {
		if i == 0 || !all[i-1].led {
			chains = append(chains, nil)
		}
		chains[len(chains)-1] = append(chains[len(chains)-1], r)
	}
	own := func(r raised) bool { return !consequence().MatchString(r.text) }
	first := ""
	for _, chain := range chains {
		i := slices.IndexFunc(chain, own)
		if i < 0 {
			continue
		}
		// In a single process, an earlier exception was caught and handled, so the last one counts.
		// Ranks fail together, and the first of them is the cause.
		if first == "" || !consequenceFollows(all) {
			first = chain[i].text
		}
	}
	if first == "" && len(all) > 0 {
		return all[0].text
	}
	return first
}

// consequenceFollows reports whether the output comes from multiple processes, where the first
// failure caused the others.
func consequenceFollows(all []raised) bool {
	return slices.ContainsFunc(all, func(r raised) bool { return consequence().MatchString(r.text) })
}

func clipLine(text string) string {
	text = strings.TrimSpace(text)
	if utf8.RuneCountInString(text) > maxLastLine {
		text = string([]rune(text)[:maxLastLine]) + "…"
	}
	return text
}
