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

// The reason of a failure is the line of its output that a colleague would point at. Mostly that is not the last one: launchers put a frame and a summary
// behind it, shells and progress bars say something, and Python tells of each exception that another one led to.

var (
	// exception is the last line of a traceback: "ModuleNotFoundError: No module named 'x'", "torch.cuda.OutOfMemoryError: …", "KeyboardInterrupt".
	exception = pattern(`^(?:[A-Za-z_][\w.]*\.)?[A-Z]\w*(?:Error|Exception|Interrupt|Exit|Warning|Failure|Timeout|Expired|Refused|NotFound|OutOfMemory|Stop\w*)(?::\s.*|:)?$`)
	// anyException is that line of an exception whose name says nothing; only right below a traceback.
	anyException = pattern(`^[A-Za-z_][\w.]*(?::\s.*)?$`)
	// rankPrefix is what launchers put before the lines of their ranks: "[rank1]: ", "[0]:", "[default0]:", "1: ".
	rankPrefix = pattern(`^(?:\[(?:rank|default|worker)?\d+\]:? ?|\(\w+ pid=\d+(?:, ip=[^)]*)?\) )`)
	// notable are lines of programs other than Python.
	notable = pattern(`(?i)^(?:\S*(?:sh|bash): .*(?:not found|no such file|syntax error|permission denied|cannot open|illegal option|unbound variable)|.*: command not found|.*(?:bus error|segmentation fault).*|(?:fatal|error|panic)(?: error)?: .+|.*\berror: .+|.*: (?:no such file or directory|permission denied|no space left on device)$|terminate called .*|.*assertion .* failed.*)`)
	// empty are lines that say nothing by themselves: frames, progress bars, summaries of launchers.
	empty = pattern(`^[\W_]*$|\d+%\|.*\||^\s*\d+%|^(?:traceback: ?)?.*to enable traceback see: |^Root Cause|^Failures:|^\s*<(?:NO_OTHER_FAILURES|no_other_failures)>|^\s*(?:time|host|rank|exitcode|error_file|traceback)\s*: `)
	// consequence are exceptions of those who only suffered: a launcher, a rank whose peer has gone, a parent of the process that failed.
	consequence = pattern(`ChildFailedError|ProcessRaisedException|ProcessExitedException|CalledProcessError|Connection (?:closed|reset) by peer|Connection refused|Broken pipe|NCCL.*(?:timeout|remote process exited|unhandled system error)|DistBackendError|DistNetworkError|Watchdog caught collective|SignalException|DataLoader worker .* (?:exited|killed)`)
	// rootSignal is torchrun's summary of a rank that a signal ended before any other failed. Such a rank leaves no traceback.
	rootSignal = pattern(`(?s)\nRoot Cause .*?\n\s*rank\s*: (\d+) .*?\n\s*traceback\s*: (Signal \d+ \((\w+)\)) received`)
	// sharedMemory is what PyTorch and others say when /dev/shm is full.
	sharedMemory = pattern(`(?i)shared memory|/dev/shm|\bshm\b`)
)

// These begin what an exception follows from: the one before it is what went wrong.
const (
	during = "During handling of the above exception, another exception occurred:"
	direct = "The above exception was the direct cause of the following exception:"
)

// pattern makes an expression when it is first needed.
func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// reasonOf gives the line of an output that says why it failed, or at least the last one that says anything.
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

// complaint gives the line that says what went wrong; "" if there is none.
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

// signalledRank names the rank of torchrun that a signal ended, and the signal; "" if there is none.
func signalledRank(lines []string) string {
	summary := rootSignal().FindStringSubmatch(strings.Join(lines, "\n"))
	if summary == nil {
		return ""
	}
	rank, signal, name := summary[1], summary[2], summary[3]
	if name == "SIGABRT" { // NCCL and gloo abort a rank whose peer has gone
		for _, line := range lines {
			if !strings.Contains(line, "ChildFailedError") && !exception().MatchString(line) && consequence().MatchString(line) {
				return strings.TrimSpace(line)
			}
		}
	}
	return "rank " + rank + ": " + signal
}

// killed says by what signal a program ended, and what it complained of before.
func killed(sig unix.Signal, tail []byte) message.Message {
	said, name := complaint(shownLines(tail)), unix.SignalName(sig)
	switch {
	case sig == unix.SIGBUS && sharedMemory().Match(tail):
		return message.New("job.shared_memory_full", "signal", int(sig), "name", name)
	case said != "":
		return message.New("job.killed_by_signal_output", "signal", int(sig), "name", name, "output", said)
	}
	return message.New("job.killed_by_signal", "signal", int(sig), "name", name)
}

// shownLines gives the lines as a terminal would show them, without what launchers put before them.
func shownLines(tail []byte) []string {
	lines := terminalLines(tail)
	for i, text := range lines {
		lines[i] = strings.TrimRight(rankPrefix().ReplaceAllString(text, ""), " \t")
	}
	return lines
}

// raised is one exception of an output.
type raised struct {
	text string
	led  bool // to the next one
}

// exceptions gives what tracebacks end with, in order.
func exceptions(lines []string) (found []raised) {
	inside := false
	for i, line := range lines {
		switch {
		case strings.HasPrefix(line, "Traceback (most recent call last)"):
			inside = true
		case strings.HasPrefix(line, during) || strings.HasPrefix(line, direct):
			if len(found) > 0 {
				found[len(found)-1].led = true
			}
		case line == "" || strings.HasPrefix(line, " ") || empty().MatchString(line):
		case inside && anyException().MatchString(line), exception().MatchString(line):
			found, inside = append(found, raised{text: sentence(lines[i:])}), false
		}
	}
	return found
}

// sentence adds what an exception says on the lines below: YAML errors say first where they are looking, then what is wrong, and where.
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

// causeOf chooses among exceptions: the newest chain that is no consequence, and of a chain the first one.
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
		// What was caught and handled stands alone before a later failure; ranks fail together, and the first of them is the cause.
		if first == "" || !consequenceFollows(all) {
			first = chain[i].text
		}
	}
	if first == "" && len(all) > 0 {
		return all[0].text
	}
	return first
}

// consequenceFollows says whether the output is of several processes, of which the first that failed took the others down.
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
