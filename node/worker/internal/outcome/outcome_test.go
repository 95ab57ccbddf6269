//go:build full

package outcome

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

func exited(code int) executor.Exit {
	return executor.Exit{Reason: supervisor.ReasonExited, Code: code}
}

func TestClassify(t *testing.T) {
	killed := executor.Exit{Reason: supervisor.ReasonExited, Code: 137, Signal: 9}
	stopped := executor.Exit{Reason: supervisor.ReasonStopped, Code: 143, Signal: 15, Message: "asked to"}
	for _, c := range []struct {
		name      string
		exit      executor.Exit
		tail      string
		cancelled bool
		class     fsm.Class
		message   string
		noCode    bool
	}{
		{name: "well", exit: exited(0), tail: "done\n", class: fsm.ClassCompleted},
		{name: "well, though cancelled", exit: exited(0), cancelled: true, class: fsm.ClassCompleted},
		{name: "well, though its output speaks of memory", exit: exited(0), tail: "CUDA out of memory, smaller batch\n", class: fsm.ClassCompleted},
		{name: "exit code", exit: exited(1), tail: "ValueError: bad lr\n", class: fsm.ClassUserError, message: "ValueError: bad lr"},
		{name: "exit code without a word", exit: exited(2), class: fsm.ClassUserError},
		{name: "signal", exit: killed, tail: "epoch 3\n", class: fsm.ClassUserError, message: "Killed by signal 9 (SIGKILL)"},
		{name: "signal of a child", exit: exited(139), tail: "epoch 3\n", class: fsm.ClassUserError, message: "Killed by signal 11 (SIGSEGV)"},
		{name: "signal after a complaint", exit: exited(134), tail: "terminate called after throwing an instance of 'x'\n", class: fsm.ClassUserError, message: "(SIGABRT): terminate called"},
		{name: "no shared memory", exit: exited(135), tail: "unable to write to file </torch_1>: out of shared memory\n", class: fsm.ClassUserError, message: "/dev/shm"},
		{name: "what was left behind", exit: executor.Exit{Reason: supervisor.ReasonExited, Message: "ssh-agent (4) was idle"}, class: fsm.ClassCompleted, message: "ssh-agent (4)"},
		{name: "exit code after a cancel", exit: exited(1), tail: "KeyboardInterrupt\n", cancelled: true, class: fsm.ClassCancelled, message: "Stopped on request"},
		{name: "stopped after a cancel", exit: stopped, cancelled: true, class: fsm.ClassCancelled, message: "asked to"},
		{name: "stopped without one", exit: stopped, class: fsm.ClassPreempted, message: "asked to"},
		{name: "time limit", exit: executor.Exit{Reason: supervisor.ReasonTimeLimit, Code: 143, Message: "1 h is over"}, class: fsm.ClassTimeLimit, message: "1 h is over"},
		{name: "lease expired", exit: executor.Exit{Reason: supervisor.ReasonLeaseExpired, Code: 137, Message: "no word"}, class: fsm.ClassNodeLost, message: "no word"},
		{name: "revoked", exit: executor.Exit{Reason: supervisor.ReasonRevoked, Code: 137, Message: "given up"}, class: fsm.ClassPreempted, message: "given up"},
		{name: "start failed", exit: executor.Exit{Reason: supervisor.ReasonStartFailed, Code: 127, Message: "no python3"}, class: fsm.ClassStartFailed, message: "no python3"},
		{name: "supervisor lost", exit: executor.Exit{Reason: supervisor.ReasonLost, Code: -1, Message: "gone"}, class: fsm.ClassSupervisorLost, message: "gone", noCode: true},
		{name: "killed for memory", exit: executor.Exit{Reason: supervisor.ReasonExited, Code: 137, Signal: 9, OOMKills: 1, MaxRSS: 12.5 * (1 << 30)}, tail: "epoch 3\n", class: fsm.ClassHostOOM, message: "Out of host memory: killed by the kernel (largest process: 12.5 GiB)"},
		{name: "a part of it killed for memory", exit: executor.Exit{Reason: supervisor.ReasonExited, Code: 1, OOMKills: 2}, tail: "RuntimeError: DataLoader worker is killed. CUDA out of memory\n", class: fsm.ClassHostOOM, message: "Out of host memory: killed by the kernel"},
		{name: "a part of it killed for memory, and it went on", exit: executor.Exit{Reason: supervisor.ReasonExited, OOMKills: 1}, class: fsm.ClassCompleted},
		{name: "probably killed for memory", exit: executor.Exit{Reason: supervisor.ReasonExited, Code: 137, Signal: 9, HostOOMKills: 3, MaxRSS: 1 << 29}, class: fsm.ClassHostOOM, message: "Probably out of host memory: likely killed by the kernel (largest process: 0.5 GiB)"},
		{name: "stopped, and killed for memory meanwhile", exit: executor.Exit{Reason: supervisor.ReasonStopped, Code: 137, OOMKills: 1, Message: "drained"}, class: fsm.ClassPreempted, message: "drained"},
		{name: "PyTorch", exit: exited(1), tail: "torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 20 MiB.\n", class: fsm.ClassGPUOOM, message: "Out of GPU memory: torch.Out"},
		{name: "PyTorch of old", exit: exited(1), tail: "RuntimeError: CUDA error: out of memory\n", class: fsm.ClassGPUOOM, message: "Out of GPU memory"},
		{name: "cuBLAS", exit: exited(1), tail: "RuntimeError: CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling cublasCreate\n", class: fsm.ClassGPUOOM, message: "CUBLAS"},
		{name: "JAX", exit: exited(1), tail: "XlaRuntimeError: RESOURCE_EXHAUSTED: Out of memory allocating 8 bytes\n", class: fsm.ClassGPUOOM, message: "RESOURCE"},
		{name: "driver", exit: exited(1), tail: "failed: CUDA_ERROR_OUT_OF_MEMORY\nand then\n", class: fsm.ClassGPUOOM, message: "and then"},
		{name: "another kind of memory", exit: exited(1), tail: "MemoryError: out of memory\n", class: fsm.ClassUserError, message: "MemoryError"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := Classify(c.exit, []byte(c.tail), c.cancelled)
			if got.Class != c.class || !strings.Contains(got.Message.String(), c.message) || c.message == "" && !got.Message.IsZero() {
				t.Errorf("got %q, %q; want %q, %q", got.Class, got.Message, c.class, c.message)
			}
			if (got.Code == nil) != c.noCode || got.Code != nil && *got.Code != c.exit.Code {
				t.Errorf("exit code %v", got.Code)
			}
			if !got.Class.Valid() {
				t.Errorf("the state does not know the class %q", got.Class)
			}
		})
	}
}

func TestLastLines(t *testing.T) {
	for _, c := range []struct {
		name, tail  string
		lines, most int
		want        string
	}{
		{"nothing", "", 3, 100, ""},
		{"the last ones", "a\nb\nc\nd\n\n", 2, 100, "c\nd"},
		{"as a terminal shows them", "10%\r20%\r\n\x1b[31mError\x1b[0m: x\r\n", 5, 100, "20%\nError: x"},
		{"no more bytes than that", "first\nsecond\nthird\n", 5, 13, "second\nthird"},
		{"a line that is too long", strings.Repeat("x", 50), 5, 20, ""},
		{"what is no text", "a\xffb\n", 5, 100, "a\uFFFDb"},
	} {
		if got := LastLines([]byte(c.tail), c.lines, c.most); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestLastLine(t *testing.T) {
	for _, c := range []struct{ name, tail, want string }{
		{"nothing", "", ""},
		{"blank", " \n\t\n\r\n", ""},
		{"one", "boom", "boom"},
		{"the last with text", "first\nboom\n\n  \n", "boom"},
		{"Windows", "boom\r\n", "boom"},
		{"a progress bar", "start\n 10%|#   |\r 50%|##  |\r100%|####|", "100%|####|"},
		{"a progress bar, ended", "start\n 10%|#   |\r100%|####|\r\n", "100%|####|"},
		{"a progress bar, then the error", " 10%|#   |\r 50%|##  |ValueError: x\n", "50%|##  |ValueError: x"},
		{"colours", "\x1b[1;31mboom\x1b[0m\n", "boom"},
		{"colours behind a bar", "\x1b[32m 10%\x1b[0m\r\x1b[2K\x1b[31mboom\x1b[0m\r\n", "boom"},
		{"a terminal's title", "\x1b]0;training\x07boom\n", "boom"},
		{"bells and zeros", "\x00bo\x07om\x7f\n", "boom"},
		{"not UTF-8", "bo\xff\xfeom\n", "bo\uFFFD\uFFFDom"},
		{"cut in a letter", "\xa4\xb5 boom\n", "\uFFFD\uFFFD boom"},
		{"other scripts", "오류: 파일 없음\n", "오류: 파일 없음"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := LastLine([]byte(c.tail)); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
	t.Run("1 MiB", func(t *testing.T) {
		got := LastLine(bytes.Repeat([]byte("é"), 1<<19))
		if n := utf8.RuneCountInString(got); n != maxLastLine+1 || !strings.HasSuffix(got, "…") {
			t.Errorf("got %d letters", n)
		}
	})
}

// FuzzLastLine: whatever a program prints, the sentence is one line of clean text and not long.
func FuzzLastLine(f *testing.F) {
	f.Add([]byte("start\n 10%\r\x1b[31mboom\xff\r\n\n"))
	f.Fuzz(func(t *testing.T, tail []byte) {
		got := LastLine(tail)
		if !utf8.ValidString(got) || utf8.RuneCountInString(got) > maxLastLine+1 || got != strings.TrimSpace(got) {
			t.Errorf("%q", got)
		}
		for _, r := range got {
			if r < ' ' && r != '\t' || r == 0x7f {
				t.Errorf("%q has the control character %q", got, r)
			}
		}
	})
}
