package stack

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
)

// maxDump limits the bytes that are read of one process's stacks.
const maxDump = 1 << 20

var errNoHandler = errors.New("the process has no handler for stack dumps")

// faulthandler makes the process dump the stack of its main thread, and waits until ctx is done
// for the result. It returns errNoHandler, without sending a signal, if the process lacks the hook.
func (p Process) faulthandler(ctx context.Context, as *account.Account) ([]api.StackThread, error) {
	fds := p.hookDescriptors(dumpFile)
	if len(fds) == 0 {
		return nil, errNoHandler
	}
	f, err := p.openHookFile(dumpFile, fds[0], os.O_RDWR, as)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	if status := p.Dir().Status(); !status.Signals("SigCgt").Has(unix.SIGURG) || status.Signals("SigBlk").Has(unix.SIGURG) {
		return nil, errNoHandler
	}
	from, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	if from > 0 { // frees the memory of earlier dumps; a failure only wastes it
		_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, from)
	}
	if err := unix.Tgkill(p.PID, p.PID, unix.SIGURG); err != nil {
		return nil, fmt.Errorf("request a stack dump: %w", err)
	}
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		// The signal is pending until the handler starts, and blocked until it returns.
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		status := p.Dir().Status()
		if status == "" {
			return nil, os.ErrProcessDone
		}
		if info.Size() > from && !status.Signals("SigPnd").Has(unix.SIGURG) && !status.Signals("SigBlk").Has(unix.SIGURG) {
			text, err := io.ReadAll(io.LimitReader(f, maxDump))
			return []api.StackThread{{Name: mainThread, Frames: parseDump(string(text))}}, err
		}
		if err := backoff.Sleep(ctx, pause); err != nil {
			return nil, err
		}
	}
}

var (
	framePattern  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)^  File "(.*)", line (\d+|\?\?\?) in (.*)$`) })
	escapePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\\(x[0-9a-f]{2}|u[0-9a-f]{4}|U[0-9a-f]{8})`) })
)

// parseDump returns the frames of the last stack in faulthandler's output. Earlier ones are late
// responses to earlier requests.
func parseDump(text string) []api.StackFrame {
	text = text[max(0, strings.LastIndex(text, "Stack (most recent call first):")):]
	frames := []api.StackFrame{}
	for _, m := range framePattern().FindAllStringSubmatch(text, -1) {
		line, _ := strconv.Atoi(m[2]) // 0 if unknown
		frames = append(frames, api.StackFrame{File: unescape(m[1]), Line: line, Function: unescape(m[3])})
	}
	return frames
}

// unescape restores the characters outside ASCII, which faulthandler escapes.
func unescape(s string) string {
	return escapePattern().ReplaceAllStringFunc(s, func(escape string) string {
		code, err := strconv.ParseInt(escape[2:], 16, 32)
		if err != nil {
			return escape
		}
		return string(rune(code))
	})
}
