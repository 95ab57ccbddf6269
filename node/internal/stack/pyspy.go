package stack

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/deveronica/cvlab/executor/sshclient"
	"github.com/deveronica/cvlab/ui/api"
)

// mainThread is Python's name for its main thread.
const mainThread = "MainThread"

// A spy runs py-spy on a process and writes its JSON output to stdout.
type spy func(ctx context.Context, p Process, stdout io.Writer) error

// spyArgs returns the arguments of py-spy. With --nonblocking it only reads the memory of the
// process, so it neither pauses a training nor waits for a process that is blocked in the kernel.
func spyArgs(pid string) []string { return []string{"dump", "--json", "--nonblocking", "--pid", pid} }

// nodeSpy runs the node's py-spy with the node's privileges, which most distributions require for
// reading another process.
func nodeSpy(program string) spy {
	return func(ctx context.Context, p Process, stdout io.Writer) error {
		c := exec.CommandContext(ctx, program, spyArgs(strconv.Itoa(p.PID))...)
		c.Stdout = stdout
		c.WaitDelay = time.Second
		return c.Run()
	}
}

// runSpy runs the py-spy of a process's own environment. That is the user's program, so it runs in
// a session, with the account, mounts and container of the run.
func runSpy(client *ssh.Client) spy {
	return func(_ context.Context, p Process, stdout io.Writer) error {
		pid := strconv.Itoa(p.PID)
		if ids := strings.Fields(p.Dir().Status().Field("NSpid")); len(ids) > 0 {
			pid = ids[len(ids)-1] // as seen in its container
		}
		path := p.Dir().Getenv("PATH")
		if python := p.args()[0]; filepath.IsAbs(python) { // its environment need not be activated
			path = filepath.Dir(python) + ":" + path
		}
		s, err := client.NewSession()
		if err != nil {
			return err
		}
		defer func() { _ = s.Close() }()
		s.Stdout = stdout
		return s.Run(sshclient.Command(append([]string{"env", "PATH=" + path, "py-spy"}, spyArgs(pid)...)...))
	}
}

// dumpBuffer collects up to maxDump bytes and discards the rest.
type dumpBuffer struct{ text bytes.Buffer }

func (b *dumpBuffer) Write(data []byte) (int, error) {
	b.text.Write(data[:min(len(data), maxDump-b.text.Len())])
	return len(data), nil
}

// threads returns the stacks of a process's threads.
func (s spy) threads(ctx context.Context, p Process) ([]api.StackThread, error) {
	var out dumpBuffer
	if err := s(ctx, p, &out); err != nil {
		return nil, fmt.Errorf("run py-spy: %w", err)
	}
	return parseSpy(out.text.Bytes())
}

// parseSpy converts py-spy's JSON output, putting the main thread first.
func parseSpy(data []byte) ([]api.StackThread, error) {
	var dump []struct {
		Name   string `json:"thread_name"`
		Frames []struct {
			Name, Filename string
			Line           int
		}
	}
	if err := json.Unmarshal(data, &dump); err != nil {
		return nil, fmt.Errorf("parse the output of py-spy: %w", err)
	}
	var threads []api.StackThread
	for _, t := range slices.Backward(dump) { // Python lists its newest thread first
		thread := api.StackThread{Name: t.Name}
		for _, f := range t.Frames {
			thread.Frames = append(thread.Frames, api.StackFrame{File: f.Filename, Line: f.Line, Function: f.Name})
		}
		switch {
		case len(thread.Frames) == 0:
		case t.Name == mainThread:
			threads = slices.Insert(threads, 0, thread)
		default:
			threads = append(threads, thread)
		}
	}
	if len(threads) == 0 {
		return nil, errors.New("py-spy found no frames")
	}
	return threads, nil
}
