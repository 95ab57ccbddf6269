package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

// Execute runs a root command until it returns or the process is interrupted. It returns the exit
// code: 0 for success, 1 for a failure and 2 for a usage error.
func Execute(root *cobra.Command, args []string, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root.SilenceErrors, root.SilenceUsage = true, true
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetOut(stdout)
	root.SetErr(stderr)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return Usagef("%v", err) })
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	_, _ = fmt.Fprintf(stderr, "%s: %v\n", root.Name(), err)
	if _, wrong := errors.AsType[*usageError](err); wrong {
		return 2
	}
	return 1
}

// Command returns a command that takes only flags, and calls f through Run.
func (h *Harness) Command(name, short string, f func(context.Context) error) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: short,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return Usagef("%s takes no arguments (got %q); see --help for its flags", name, args[0])
			}
			return nil
		},
		RunE: func(c *cobra.Command, _ []string) error { return h.Run(c.Context(), f) },
	}
}

// usageError is an invalid flag or argument.
type usageError struct{ text string }

func (e *usageError) Error() string { return e.text }

// Usagef returns an error for which Execute returns exit code 2.
func Usagef(format string, args ...any) error { return &usageError{fmt.Sprintf(format, args...)} }
