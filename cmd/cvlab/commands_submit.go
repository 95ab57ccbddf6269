package main

import "github.com/spf13/cobra"

func (p *program) submitCommandList() []*cobra.Command {
	return nil
}
