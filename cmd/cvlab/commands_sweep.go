package main

import "github.com/spf13/cobra"

func (p *program) sweepCommandList() []*cobra.Command {
	return []*cobra.Command{p.sweepCommand()}
}
