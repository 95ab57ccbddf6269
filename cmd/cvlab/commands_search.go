package main

import "github.com/spf13/cobra"

func (p *program) searchCommandList() []*cobra.Command {
	return []*cobra.Command{p.searchCommand()}
}
