package root

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
)

func versionCommand(ios *term.IO) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cli.NoArgs,
		RunE:  func(*cobra.Command, []string) error { return printVersion(ios) },
	}
}

func printVersion(ios *term.IO) error {
	if ios.JSON {
		// Nodes parse this output when they receive a new binary.
		return ios.PrintJSON(map[string]any{
			"version": cli.Version(), "go": runtime.Version(), "platform": runtime.GOOS + "/" + runtime.GOARCH, "oldest": fsm.Floor, "newest": fsm.Newest,
		})
	}
	_, err := fmt.Fprintf(ios.Stdout, "cvlab %s (%s, %s/%s)\n", cli.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}
