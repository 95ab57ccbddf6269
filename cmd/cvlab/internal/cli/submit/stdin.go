package submit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/lib/shells"
	"github.com/deveronica/cvlab/ui/api"
)

// stdinPatience is how long a pipe may be silent. A caller may have passed on a pipe that nobody
// writes to or closes.
const stdinPatience = 10 * time.Second

var errSilent = errors.New("standard input is silent")

// addStdin passes standard input to a command that reads its program from there. Other commands
// leave it unread, since it may belong to a surrounding loop.
func addStdin(ctx context.Context, ios *term.IO, r *api.AddRequest) error {
	if r.Interactive || ios.Stdin == nil || term.IsTerminal(ios.Stdin) {
		return nil
	}
	offset, size := filePosition(ios.Stdin)
	reads, explicit := readsProgram(r.Command)
	if !reads || (offset > 0 && !explicit) {
		if offset == 0 && size > 0 {
			fmt.Fprintln(ios.Stderr, "note: standard input is not passed to this command. To redirect a file: cvlab run -- sh -c 'COMMAND < FILE'")
		}
		return nil
	}
	data, err := readPatiently(ctx, ios.Stdin, stdinPatience)
	switch {
	case errors.Is(err, errSilent) && len(data) == 0 && !explicit:
		fmt.Fprintf(ios.Stderr, "warning: nothing arrived on standard input within %s, so the command gets no input\n", stdinPatience)
		return nil
	case errors.Is(err, errSilent):
		return exitcode.Usagef("Standard input is still open, but sent nothing for %s. Save the script to a file, and redirect that: < FILE", stdinPatience)
	case err != nil:
		return fmt.Errorf("read standard input: %w", err)
	}
	if r.Stdin, err = decodeText("standard input", data); err != nil {
		return err
	}
	if r.Stdin != "" {
		fmt.Fprintf(ios.Stderr, "Passing %s from standard input to the command\n", term.Count(strings.Count(strings.TrimSuffix(r.Stdin, "\n"), "\n")+1, "line"))
	}
	return nil
}

// filePosition returns the offset and size of a regular file, and zeros for any other reader.
func filePosition(in io.Reader) (offset, size int64) {
	f, ok := in.(*os.File)
	if !ok {
		return 0, 0
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0, 0
	}
	offset, _ = f.Seek(0, io.SeekCurrent) // 0 on failure
	return offset, info.Size()
}

// readsProgram reports whether a command is an interpreter that reads its program from standard
// input, and whether an argument such as "-" says so explicitly.
func readsProgram(command []string) (reads, explicit bool) {
	interpreter := regexp.MustCompile(`^(python[0-9.]*|perl|ruby|node|julia|Rscript)$`)
	wrappers := []string{"env", "nice", "nohup", "time", "timeout", "stdbuf", "srun", "uv", "conda", "mamba", "micromamba", "poetry", "pixi"}
	at := slices.IndexFunc(command, func(word string) bool { return shells.IsPOSIX(word) || interpreter.MatchString(filepath.Base(word)) })
	if at < 0 {
		is := slices.Equal(command, []string{"uv", "run", "-"})
		return is, is
	}
	if at > 0 && !slices.Contains(wrappers, filepath.Base(command[0])) {
		return false, false
	}
	shell := shells.IsPOSIX(command[at])
	args := command[at+1:]
	for i := 0; i < len(args); i++ {
		arg := args[i]
		short := len(arg) > 1 && (arg[0] == '-' || arg[0] == '+') && arg[1] != '-'
		hasShellOption := shell && short && strings.Contains(arg, "s")
		isOperand := !short && !strings.HasPrefix(arg, "--")
		namesProgram := strings.Contains(arg, "c") || (!shell && strings.ContainsAny(arg, "me"))
		switch {
		case arg == "-" || arg == "/dev/stdin" || hasShellOption:
			return true, true
		case arg == "--version" || arg == "--help" || arg == "-V" || isOperand:
			return false, false
		case !shell && (arg == "-W" || arg == "-X"), shell && short && strings.HasSuffix(strings.ToLower(arg), "o"):
			i++ // the option's value
		case short && arg[1] != 'W' && arg[1] != 'X' && namesProgram:
			return false, false
		}
	}
	return true, false
}

// readPatiently reads up to maxConfig bytes. It returns errSilent, with the data so far, if nothing
// arrives for the given time.
func readPatiently(ctx context.Context, in io.Reader, patience time.Duration) ([]byte, error) {
	type chunk struct {
		data []byte
		err  error
	}
	var all []byte
	for len(all) < maxConfig {
		read := make(chan chunk, 1)
		go func() { // a blocked read cannot be cancelled; it ends with the process
			data := make([]byte, 64<<10)
			n, err := in.Read(data)
			read <- chunk{data[:n], err}
		}()
		select {
		case c := <-read:
			all = append(all, c.data...)
			if errors.Is(c.err, io.EOF) {
				return all, nil
			} else if c.err != nil {
				return nil, c.err
			}
		case <-time.After(patience):
			return all, errSilent
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, errors.New("the text is larger than 1 MiB; put it in a file, and name that in the command")
}
