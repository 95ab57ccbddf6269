package root

import (
	"cmp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/help"
)

// RenamedFlags maps the older names of the client commands' flags to those that the help shows.
var RenamedFlags = map[string]string{"node": "machine", "nodes": "machines", "environment": "python"}

// renameFlags makes c and its subcommands accept both names of each renamed flag.
func renameFlags(c *cobra.Command) {
	own := c.Flags().GetNormalizeFunc() // the command may have aliases of its own
	c.Flags().SetNormalizeFunc(func(f *pflag.FlagSet, name string) pflag.NormalizedName {
		return own(f, cmp.Or(RenamedFlags[name], name))
	})
	for _, sub := range c.Commands() {
		renameFlags(sub)
	}
}

// hideReplaced hides the commands whose output another command includes. Scripts still use them.
func hideReplaced(root *cobra.Command) {
	for path, shown := range map[string]string{
		"devices": "machine list", "gpu list": "machine list",
		"media": "files", "runs media": "files", "ckpt ls": "files", "runs ckpt ls": "files",
	} {
		c := find(root, path)
		c.Hidden = true
		help.Prefer(find(root, shown), c)
	}
}
