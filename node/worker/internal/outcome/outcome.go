// Package outcome classifies how an attempt ended, and finds the line of its output that explains a
// failure.
package outcome

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/outlog"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/shortage"
)

// Outcome is how an attempt ended, as it is reported.
type Outcome struct {
	Class   fsm.Class
	Code    *int
	Message message.Message
	Ran     time.Duration // 0 if unknown
	Lacks   bool          // as fsm.Finish.Lacks
	Fault   bool          // as fsm.Finish.Fault
	Follows bool          // as fsm.Finish.Follows
	Refused bool          // as fsm.Finish.Refused
	Usage   *fsm.ResourceUsage
	// Mismatch, Missing and Written are as in fsm.Finish.
	Mismatch fsm.Mismatch
	Missing  string
	Written  []fsm.Written
}

// gpuOOM matches what PyTorch, JAX, CUDA and ROCm print when a card's memory is full.
var gpuOOM = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)(?:cuda|\bhip)(?: error:)? out of memory|OutOfMemoryError: (?:CUDA|HIP)|(?:CUDA|HIP)_?ERROR_?OUT_?OF_?MEMORY|(?:CU|HIP)BLAS_STATUS_ALLOC_FAILED|RESOURCE_EXHAUSTED: Out of memory`)
})

// Classify derives an outcome from an exit and the end of the output. cancelled is set if the job
// was told of a cancellation.
func Classify(x executor.Exit, tail []byte, cancelled bool) Outcome {
	o := Outcome{Code: &x.Code, Ran: x.EndedAt.Sub(x.StartedAt)}
	if class, why, ok := shortage.ParseReason(message.Decode(x.Message)); ok { // a guard stopped it
		o.Class = class
		o.Message = why
		if cancelled {
			o.Class = fsm.ClassCancelled
		}
		return o
	}
	switch x.Reason {
	case supervisor.ReasonStopped:
		// Without a cancellation, the machine has stopped it for an orderly shutdown.
		o.Class = fsm.ClassPreempted
		o.Message = message.Decode(x.Message)
		if cancelled {
			o.Class = fsm.ClassCancelled
		}
	case supervisor.ReasonLeaseExpired:
		// The leader, which may have closed the attempt already, uses the same class.
		o.Class = fsm.ClassNodeLost
		o.Message = message.Decode(x.Message)
	case supervisor.ReasonRevoked:
		o.Message = message.Decode(x.Message)
		o.Class = cmp.Or(revocations.Of(o.Message), fsm.ClassPreempted)
	case supervisor.ReasonTimeLimit:
		o.Class = fsm.ClassTimeLimit
		o.Message = message.Decode(x.Message)
	case supervisor.ReasonStartFailed:
		o.Class = fsm.ClassStartFailed
		o.Message = message.Decode(x.Message)
	case supervisor.ReasonNoContainer:
		o = o.MachineFault(fsm.ClassStartFailed, message.Decode(x.Message))
	case supervisor.ReasonLost:
		o = Outcome{Class: fsm.ClassSupervisorLost, Message: message.Decode(x.Message)}
	default:
		o.classifyExit(x, tail, cancelled)
	}
	return o
}

func (o *Outcome) classifyExit(x executor.Exit, tail []byte, cancelled bool) {
	sig := unix.Signal(x.Signal)
	if sig == 0 && x.Code > 128 { // a shell reports the signal of its child this way
		sig = unix.Signal(x.Code - 128)
	}
	switch {
	case x.Code == 0 && x.Signal == 0:
		o.Class = fsm.ClassCompleted
		o.Message = message.Decode(x.Message) // names the leftover processes that were stopped
	case cancelled:
		o.Class = fsm.ClassCancelled
		o.Message = message.New("job.stopped_on_request")
	case x.OOMKills > 0:
		o.Class = fsm.ClassHostOOM
		o.Message = withMemory("job.out_of_memory", "job.out_of_memory_used", x.MaxRSS)
	case x.HostOOMKills > 0:
		o.Class = fsm.ClassHostOOM
		o.Message = withMemory("job.maybe_out_of_memory", "job.maybe_out_of_memory_used", x.MaxRSS)
	case gpuOOM().Match(tail):
		o.Class = fsm.ClassGPUOOM
		o.Message = message.New("job.gpu_out_of_memory", "output", reasonOf(tail))
	case faultLine(tail) != "":
		*o = o.MachineFault(fsm.ClassGPUFault, message.New("exit.gpu_fault", "line", faultLine(tail)))
	case unix.SignalName(sig) != "":
		o.Class = fsm.ClassUserError
		o.Message = killed(sig, tail)
	default:
		// Every display has the exit code already, so the message is the program's own error.
		why := reasonOf(tail)
		o.Class = fsm.ClassUserError
		o.Message = message.Plain(why)
		o.Follows = consequence().MatchString(why)
	}
	if o.Class == fsm.ClassUserError {
		if kind, line := mismatchOf(tail); kind != "" {
			o.Mismatch = kind
			o.Message = message.Plain(line)
			o.Follows = false
		}
	}
}

// withMemory returns the message withUse, with the memory of the attempt's largest process. If that
// is unknown, it returns the message code.
func withMemory(code, withUse string, bytes int64) message.Message {
	if bytes <= 0 {
		return message.New(code)
	}
	return message.New(withUse, "used", fmt.Sprintf("%.1f", float64(bytes)/(1<<30)))
}

// maxLastLine limits a line of output that is stored in the replicated state.
const maxLastLine = 300

// LastLine returns the last line that has text.
func LastLine(tail []byte) string {
	for _, line := range slices.Backward(terminalLines(tail)) {
		if text := clipLine(line); text != "" {
			return text
		}
	}
	return ""
}

// TailSize is how much of the output is searched for the reason of a failure: launchers print the
// tracebacks of all ranks after it.
const TailSize = 64 << 10

// TailLines is how many lines of a failed attempt's output are kept in the state.
const TailLines = 50

// LastLines returns the last lines, within a limit of lines and of bytes. It omits a line that does
// not fit, and all before it.
func LastLines(tail []byte, maxLines, maxBytes int) string {
	var kept []string
	for _, line := range slices.Backward(terminalLines(bytes.TrimRight(tail, "\r\n"))) {
		maxBytes -= len(line) + 1
		if maxBytes < 0 || len(kept) == maxLines {
			break
		}
		kept = append(kept, line)
	}
	slices.Reverse(kept)
	return strings.Join(kept, "\n")
}

// terminalLines returns the lines as a terminal would show them, without the text that a carriage
// return overwrote.
func terminalLines(tail []byte) []string {
	var lines []string
	for line := range bytes.SplitSeq(tail, []byte("\n")) {
		line = bytes.TrimRight(line, "\r")
		lines = append(lines, strings.ToValidUTF8(stripControl(line[bytes.LastIndexByte(line, '\r')+1:]), "\uFFFD"))
	}
	return lines
}

// stripControl removes terminal colors, titles and other control characters.
func stripControl(line []byte) string {
	return strings.Map(func(r rune) rune {
		if (r < ' ' && r != '\t' && r != '\r') || r == 0x7f {
			return -1
		}
		return r
	}, string(outlog.WithoutEscapes(line)))
}

// OfInteractive returns the outcome for an interactive run. A shell exits with the code of its last
// command, which the user has seen, so that is no failure.
func (o Outcome) OfInteractive() Outcome {
	if o.Class == fsm.ClassUserError {
		o.Class = fsm.ClassCompleted
		o.Message = message.Message{}
		o.Follows = false
	}
	return o
}

// Outgrown returns the reason for killing an attempt that uses more than its share of a GPU. The
// exit record keeps it, so that even a restarted daemon reports the attempt as out of GPU memory.
func Outgrown(used, share uint64) message.Message {
	gib := func(bytes uint64, round func(float64) float64) string {
		return strconv.FormatFloat(round(float64(bytes)/(1<<30)*100)/100, 'f', -1, 64)
	}
	return message.New("job.gpu_share_outgrown", "used", gib(used, math.Ceil), "share", gib(share, math.Round))
}

// revocations has the class of each reason for a revocation that is not a preemption.
var revocations = message.Causes[fsm.Class]{"job.gpu_share_outgrown": fsm.ClassGPUOOM}
