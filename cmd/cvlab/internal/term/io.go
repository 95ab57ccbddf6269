// Package term handles terminal input and output: prompts, tables, colors, progress bars,
// formatted values, and the escaping of untrusted text.
package term

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
)

// IO holds a command's standard streams and its output format.
type IO struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// JSON is set by --json.
	JSON bool
}

// PrintJSON prints v as indented JSON.
func (ios *IO) PrintJSON(v any) error {
	out := json.NewEncoder(ios.Stdout)
	out.SetIndent("", "  ")
	if err := out.Encode(v); err != nil {
		return fmt.Errorf("print: %w", err)
	}
	return nil
}

// Done reports a completed action as a message, or prints v with --json.
func (ios *IO) Done(v any, format string, args ...any) error {
	return ios.DoneLines(v, Plain(fmt.Sprintf(format, args...)))
}

// DoneLines is like done for multi-line text.
func (ios *IO) DoneLines(v any, text string) error {
	if ios.JSON {
		return ios.PrintJSON(v)
	}
	_, err := fmt.Fprintln(ios.Stdout, PlainLines(text))
	return err
}

// Hint suggests the most common follow-up command on a terminal. If a line is too wide, its command
// moves to a line of its own, and is not folded so that it can be copied.
func (ios *IO) Hint(format string, args ...any) {
	if !IsTerminal(ios.Stdout) {
		return
	}
	fmt.Fprintln(ios.Stdout)
	for line := range strings.SplitSeq(PlainLines(fmt.Sprintf(format, args...)), "\n") {
		text, command, found := strings.Cut(line, ": cvlab ")
		if width := Width(ios.Stdout); found && width > 0 && Columns(line) > width {
			PrintText(ios.Stdout, "", text+":")
			line = "  cvlab " + command
		}
		fmt.Fprintln(ios.Stdout, line)
	}
}

// CanAsk reports whether a person reads the output and can answer. A command that never used to
// ask checks this first, so that scripts and pipes keep working.
func (ios *IO) CanAsk() bool {
	return IsTerminal(ios.Stdin) && IsTerminal(ios.Stdout) && IsTerminal(ios.Stderr)
}

// Confirm prompts for confirmation on a terminal. Without a terminal it returns false.
func (ios *IO) Confirm(ctx context.Context, question string) (bool, error) {
	answer, err := ios.Ask(ctx, question+" [y/N]")
	return strings.HasPrefix(answer, "y"), err
}

// Ask prompts on a terminal, and returns the answer in lowercase. Without a terminal or an answer
// it returns "".
func (ios *IO) Ask(ctx context.Context, prompt string) (string, error) {
	if !IsTerminal(ios.Stdin) {
		return "", nil
	}
	fmt.Fprintf(ios.Stderr, "%s ", prompt)
	if f, is := ios.Stdin.(*os.File); is {
		if err := WaitForLine(ctx, f); err != nil {
			return "", fmt.Errorf("read the response: %w", err)
		}
	}
	answer, err := bufio.NewReader(ios.Stdin).ReadString('\n')
	if err != nil {
		answer = ""
	}
	return strings.ToLower(strings.TrimSpace(answer)), nil
}

// ReadSecret prompts on the terminal without echoing the input. If there is no terminal, it returns
// a usage error with the hint in otherwise.
func (ios *IO) ReadSecret(ctx context.Context, prompt, otherwise string) (string, error) {
	f, ok := ios.Stdin.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return "", exitcode.Usagef("%s (%w)", otherwise, ErrNoTerminal)
	}
	fd := int(f.Fd())
	// Disable echo before prompting, so that input pasted immediately is hidden too.
	restore, err := disableEcho(fd)
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	defer restore()
	fmt.Fprint(ios.Stderr, prompt)
	var text []byte
	if err = WaitForLine(ctx, f); err == nil {
		text, err = term.ReadPassword(fd)
	}
	fmt.Fprintln(ios.Stderr)
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	return strings.TrimSpace(string(text)), nil
}

// ErrNoTerminal reports that a prompt is needed but standard input is not a terminal.
var ErrNoTerminal = errors.New("cannot prompt without a terminal")
