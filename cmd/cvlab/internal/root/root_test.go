package root

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
)

// Each command has a description, belongs to a group, and accepts --help.
func TestCommands(t *testing.T) {
	var out bytes.Buffer
	env := &cli.Env{IO: &term.IO{Stdout: &out, Stderr: &out}}
	root := New(env)
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			if sub.Short == "" || strings.HasSuffix(sub.Short, ".") {
				t.Errorf("%s: Short is %q, want a phrase without a full stop", sub.CommandPath(), sub.Short)
			}
			if sub.Run == nil && sub.RunE == nil && !sub.HasSubCommands() && sub.Name() != "example" {
				t.Errorf("%s does nothing", sub.CommandPath())
			}
			walk(sub)
		}
	}
	walk(root)
	for name := range strings.FieldsSeq("up join install uninstall dev example run queue show why logs ckpt cancel retry hold release priority move projects devices cluster drain resume remove token login top doctor backup restore recover upgrade") {
		c, _, err := root.Find([]string{name})
		if err != nil || c.Name() != name || c.GroupID == "" {
			t.Errorf("cvlab %s is not there or in no group (%v)", name, err)
		}
	}
	for name := range strings.FieldsSeq("version openapi completion help") {
		if c, _, err := root.Find([]string{name}); err != nil || c.Name() != name {
			t.Errorf("cvlab %s is not there (%v)", name, err)
		}
	}
}
