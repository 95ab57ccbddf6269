package capacity

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func shareCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "fair-share",
		Short: "Show the recent GPU usage that fair share is based on",
		Args:  cli.NoArgs,
		RunE:  cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Shares, error) { return c.Shares(ctx) }, printShares),
	}
}

func printShares(ios *term.IO, x api.Shares) error {
	if len(x.People) == 0 {
		return ios.DoneLines(x, "No recent GPU usage and no queued runs")
	}
	t := term.NewTable(ios.Stdout, "USER/PROJECT", "GPU HOURS", "SHARE", "GPUS IN USE", "QUEUED")
	rows := func(prefix string, list []api.Share) {
		for _, s := range list {
			t.Row(prefix+s.Name, fmt.Sprintf("%.2f", s.GPUSeconds/3600), fmt.Sprintf("%s %3.0f%%", term.Bar(100*s.Fraction), 100*s.Fraction), fmt.Sprint(s.GPUs), fmt.Sprint(s.Waiting))
		}
	}
	rows("", x.People)
	rows("project ", x.Projects)
	if err := t.Flush(); err != nil {
		return err
	}
	effect := "Within a priority, users with less usage go first."
	if x.Order != string(fsm.OrderFair) {
		effect = "Fair share is off; see cvlab admin scheduling."
	}
	fmt.Fprintln(ios.Stdout)
	term.PrintText(ios.Stdout, "", fmt.Sprintf("GPU hours decay with a half-life of %.0f days. %s", x.HalfLife/86400, effect))
	_, err := fmt.Fprint(ios.Stdout, ratesText(x.Rates))
	return err
}

// ratesText describes the runs that are charged more or less than their GPU time.
func ratesText(r api.Rates) (text string) {
	for _, rate := range []struct {
		of     string
		factor float64
	}{{"a resumable run", r.Resumable}, {"a run with high or urgent priority", r.High}} {
		if rate.factor != 1 {
			text += fmt.Sprintf("One GPU hour of %s is charged as %g.\n", rate.of, rate.factor)
		}
	}
	return text
}
