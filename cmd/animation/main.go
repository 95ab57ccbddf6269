//go:build full

// Command animation records the animation in README.md. It starts three real nodes with simulated
// GPUs, films the web UI in Chromium while the built-in example trains, kills the training's node
// with all its jobs, and waits until the training has resumed on another. That takes three minutes.
//
//	go run -tags full ./cmd/animation .github/demo.gif
//
// The animation uses the Inter font if it is installed.
package main

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
)

func main() {
	h := &lab.Harness{Stdout: os.Stdout, Stderr: os.Stderr}
	root := &cobra.Command{
		Use:   "animation FILE.gif",
		Short: "Record the animation in README.md",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return h.Run(cmd.Context(), func(ctx context.Context) error { return record(ctx, h, args[0]) })
		},
	}
	h.AddFlags(root)
	os.Exit(lab.Execute(root, os.Args[1:], os.Stdout, os.Stderr))
}

// record films the story on a new cluster and writes the animation to path.
func record(ctx context.Context, h *lab.Harness, path string) (err error) {
	l, err := lab.Start(ctx, lab.Options{Program: h.Program, Dir: h.Dir, Nodes: 3, GPUs: h.GPUs, Args: h.NodeArgs, Name: "demo", Prefix: "gpu"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	var frames []frame
	if err := l.Try(ctx, func(ctx context.Context) { frames = story(ctx, l) }); err != nil {
		return err
	}
	data, err := encode(frames)
	if err != nil {
		return err
	}
	h.Logf("%s: %d frames, %d kB", path, len(frames), len(data)/1000)
	return os.WriteFile(path, data, 0o644)
}
