package main

import "github.com/spf13/cobra"

func (p *program) mediaCommandList() []*cobra.Command {
	return []*cobra.Command{p.mediaCommand()}
}
