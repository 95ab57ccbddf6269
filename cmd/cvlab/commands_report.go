package main

import "github.com/spf13/cobra"

func (p *program) reportCommandList() []*cobra.Command {
	return []*cobra.Command{p.reportCommand(), p.savedViewCommand()}
}
