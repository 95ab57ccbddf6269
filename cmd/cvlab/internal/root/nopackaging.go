//go:build !packaging

package root

import "github.com/spf13/cobra"

func packagingCommands() []*cobra.Command { return nil }
