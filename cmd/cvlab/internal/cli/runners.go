package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// RunE is the function that runs a cobra command.
type RunE = func(cmd *cobra.Command, args []string) error

// Connected wraps a command that needs a connection to the cluster.
func (env *Env) Connected(do func(ctx context.Context, c *client.Client, args []string) error) RunE {
	return func(cmd *cobra.Command, args []string) error {
		c, err := env.Connect()
		if err != nil {
			return err
		}
		return do(cmd.Context(), c, args)
	}
}

// Request wraps a command that sends a request to the cluster and prints the response, as JSON with
// --json and as text otherwise.
func Request[T any](env *Env, ask func(ctx context.Context, c *client.Client, args []string) (T, error), render func(*term.IO, T) error) RunE {
	return env.Connected(func(ctx context.Context, c *client.Client, args []string) error {
		answer, err := ask(ctx, c, args)
		switch {
		case err != nil:
			return err
		case env.JSON:
			return env.PrintJSON(answer)
		}
		return render(env.IO, answer)
	})
}

// WithID wraps a command whose first argument is an experiment's ID or name.
func (env *Env) WithID(do func(cmd *cobra.Command, id uint64, args []string) error) RunE {
	return func(cmd *cobra.Command, args []string) error {
		id, err := env.ExperimentID(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return do(cmd, id, args)
	}
}

// ExperimentCommand returns a command that requests information about one experiment.
func ExperimentCommand[T any](env *Env, use, short string, ask func(ctx context.Context, c *client.Client, id uint64) (T, error), render func(ios *term.IO, id uint64, answer T) error) *cobra.Command {
	return &cobra.Command{
		Use:   use + " ID",
		Short: short,
		Args:  ExactArgs(1, "run ID"),
		RunE: env.WithID(func(cmd *cobra.Command, id uint64, args []string) error {
			return Request(env, func(ctx context.Context, c *client.Client, _ []string) (T, error) { return ask(ctx, c, id) },
				func(ios *term.IO, answer T) error { return render(ios, id, answer) })(cmd, args)
		}),
	}
}

// PrintMessage prints the server's confirmation message.
func PrintMessage(ios *term.IO, a api.MessageAnswer) error { return ios.Done(a, "%s", a.Message) }

// completeTime limits how long a shell completion waits for the server.
const completeTime = 2 * time.Second

// ForCompletion returns the response to a request, or the zero value if there is none in time. A
// completion cannot show an error.
func ForCompletion[T any](env *Env, cmd *cobra.Command, ask func(*client.Client, context.Context) (T, error)) (answer T) {
	ctx, cancel := context.WithTimeout(cmd.Context(), completeTime)
	defer cancel()
	if c, err := env.Connect(); err == nil {
		answer, _ = ask(c, ctx)
	}
	return answer
}
