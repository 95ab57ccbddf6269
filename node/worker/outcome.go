package worker

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// outcome is how an attempt ended, as it is reported.
type outcome struct {
	class   fsm.Class
	code    *int
	message message.Message
	ran     time.Duration // 0 if nobody knows
	lacks   bool          // as fsm.Finish.Lacks
	follows bool          // as fsm.Finish.Follows
}

// gpuOOM matches what PyTorch, JAX and CUDA print when a card's memory is full.
var gpuOOM = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)cuda out of memory|CUDA error: out of memory|OutOfMemoryError: CUDA|CUDA_ERROR_OUT_OF_MEMORY|CUBLAS_STATUS_ALLOC_FAILED|RESOURCE_EXHAUSTED: Out of memory`)
})

// classify turns an exit and the end of the output into an outcome. cancelled says that a cancel was passed on before.
func classify(x executor.Exit, tail []byte, cancelled bool) outcome {
	o := outcome{code: &x.Code, ran: x.EndedAt.Sub(x.StartedAt)}
	switch x.Reason {
	case supervisor.ReasonStopped:
		// Without a cancel it was the machine that stopped it, by going down in order.
		o.class, o.message = fsm.ClassPreempted, message.Decode(x.Message)
		if cancelled {
			o.class = fsm.ClassCancelled
		}
	case supervisor.ReasonLeaseExpired:
		// The same class as the leader's, who may have closed it already.
		o.class, o.message = fsm.ClassNodeLost, message.Decode(x.Message)
	case supervisor.ReasonRevoked:
		o.class, o.message = fsm.ClassPreempted, message.Decode(x.Message)
		if isOutgrown(o.message) {
			o.class = fsm.ClassGPUOOM
		}
	case supervisor.ReasonTimeLimit:
		o.class, o.message = fsm.ClassTimeLimit, message.Decode(x.Message)
	case supervisor.ReasonStartFailed:
		o.class, o.message = fsm.ClassStartFailed, message.Decode(x.Message)
	case supervisor.ReasonLost:
		o = outcome{class: fsm.ClassSupervisorLost, message: message.Decode(x.Message)}
	default:
		o.classifyExit(x, tail, cancelled)
	}
	return o
}

func (o *outcome) classifyExit(x executor.Exit, tail []byte, cancelled bool) {
	sig := unix.Signal(x.Signal)
	if sig == 0 && x.Code > 128 { // as a shell tells it of its child
		sig = unix.Signal(x.Code - 128)
	}
	switch {
	case x.Code == 0 && x.Signal == 0:
		o.class, o.message = fsm.ClassCompleted, message.Decode(x.Message) // what was left behind and stopped
	case cancelled:
		o.class, o.message = fsm.ClassCancelled, message.New("job.stopped_on_request")
	case x.OOMKills > 0:
		o.class, o.message = fsm.ClassHostOOM, withMemory("job.out_of_memory", "job.out_of_memory_used", x.MaxRSS)
	case x.HostOOMKills > 0:
		o.class, o.message = fsm.ClassHostOOM, withMemory("job.maybe_out_of_memory", "job.maybe_out_of_memory_used", x.MaxRSS)
	case gpuOOM().Match(tail):
		o.class, o.message = fsm.ClassGPUOOM, message.New("job.gpu_out_of_memory", "output", reasonOf(tail))
	case unix.SignalName(sig) != "":
		o.class, o.message = fsm.ClassUserError, killed(sig, tail)
	default:
		// Whoever shows it says the exit code; what helps is what the program complained of.
		why := reasonOf(tail)
		o.class, o.message, o.follows = fsm.ClassUserError, message.Plain(why), consequence().MatchString(why)
	}
}

// withMemory says with the second code how much memory the largest process of an attempt had, if that is known.
func withMemory(code, withUse string, bytes int64) message.Message {
	if bytes <= 0 {
		return message.New(code)
	}
	return message.New(withUse, "used", fmt.Sprintf("%.1f", float64(bytes)/(1<<30)))
}

// maxLastLine keeps a sentence a sentence; it is stored in the replicated state.
const maxLastLine = 300

// lastLine gives the last line with text in it.
func lastLine(tail []byte) string {
	for _, line := range slices.Backward(terminalLines(tail)) {
		if text := clipLine(line); text != "" {
			return text
		}
	}
	return ""
}

// tailLines is how many lines of a failed attempt's output are kept in the state.
const tailLines = 50

// lastLines gives the last lines, at most so many and so many bytes. A line that does not fit ends them.
func lastLines(tail []byte, lines, most int) string {
	var kept []string
	for _, line := range slices.Backward(terminalLines(bytes.TrimRight(tail, "\r\n"))) {
		if most -= len(line) + 1; most < 0 || len(kept) == lines {
			break
		}
		kept = append(kept, line)
	}
	slices.Reverse(kept)
	return strings.Join(kept, "\n")
}

// terminalLines gives the lines as a terminal would show them: what a carriage return overwrote is gone.
func terminalLines(tail []byte) []string {
	var lines []string
	for line := range bytes.SplitSeq(tail, []byte("\n")) {
		line = bytes.TrimRight(line, "\r")
		lines = append(lines, strings.ToValidUTF8(stripControl(string(line[bytes.LastIndexByte(line, '\r')+1:])), "\uFFFD"))
	}
	return lines
}

var escape = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\x1b\[[0-9;:?<=>]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)`)
})

// stripControl takes terminal colours, titles and other control characters out.
func stripControl(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' && r != '\t' && r != '\r' || r == 0x7f {
			return -1
		}
		return r
	}, escape().ReplaceAllString(s, ""))
}
