//go:build packaging

package root

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/help"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
	"github.com/deveronica/cvlab/node/upgrade"
)

// packagingCommands returns commands that exist only in the binary that is built for packaging; see
// cmd/release.
func packagingCommands() []*cobra.Command {
	return []*cobra.Command{{
		Use: "package-files DIR", Short: "Write the man pages, shell completions and systemd unit for packages", Hidden: true, Args: cli.ExactArgs(1, "directory"),
		RunE: func(cmd *cobra.Command, args []string) error { return packageFiles(cmd.Root(), args[0]) },
	}}
}

// packageFiles writes the man pages, the shell completions and the systemd unit.
func packageFiles(root *cobra.Command, dir string) error {
	man := filepath.Join(dir, "man")
	if err := os.MkdirAll(man, 0o755); err != nil {
		return fmt.Errorf("create the directory: %w", err)
	}
	if err := writeManPages(root, man); err != nil {
		return fmt.Errorf("write the man pages: %w", err)
	}
	if err := root.GenBashCompletionFileV2(filepath.Join(dir, "cvlab.bash"), true); err != nil {
		return fmt.Errorf("write the bash completion: %w", err)
	}
	if err := root.GenZshCompletionFile(filepath.Join(dir, "cvlab.zsh")); err != nil {
		return fmt.Errorf("write the zsh completion: %w", err)
	}
	if err := root.GenFishCompletionFile(filepath.Join(dir, "cvlab.fish"), true); err != nil {
		return fmt.Errorf("write the fish completion: %w", err)
	}
	text, err := systemd.Unit{Name: upgrade.Unit, Words: []string{"/usr/bin/cvlab", "up"}}.Text()
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "cvlab.service"), []byte(text), 0o644); err != nil {
		return fmt.Errorf("write the unit: %w", err)
	}
	return nil
}

// writeManPages writes a page for c and for each visible command below it.
func writeManPages(c *cobra.Command, dir string) error {
	for _, sub := range c.Commands() {
		if sub.Hidden {
			continue
		}
		if err := writeManPages(sub, dir); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, help.ManName(c)+".1"), []byte(help.Man(c)), 0o644)
}
