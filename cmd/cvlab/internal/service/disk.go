//go:build linux

package service

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/node/datadir"
)

// offerLargerDisk asks on a terminal whether a new installation should use a much larger disk than
// that of the default directory, and returns the plan for the answer.
func offerLargerDisk(ctx context.Context, env *cli.Env, f *installFlags, i *installation) (*installation, error) {
	s, err := config.Load()
	if _, named := env.DataDir(s); err != nil || named || i.began || !term.IsTerminal(env.Stderr) {
		return i, err
	}
	nearest := datadir.Nearest(i.dir)
	disk, err := diskbudget.Measure(nearest)
	if err != nil {
		return nil, fmt.Errorf("measure the disk of %s: %w", nearest, err)
	}
	dir, free := disk.Larger()
	isUsable := dir != "" && !fsutil.Exists(dir) && unix.Access(filepath.Dir(dir), unix.W_OK) == nil
	if !isUsable {
		return i, nil
	}
	ios := *env.IO
	if f.node.TokenFile == "/dev/stdin" { // as in the line that adds machines
		if tty, err := os.Open("/dev/tty"); err == nil {
			defer tty.Close()
			// In a pipeline, sudo passes on no input until the command has claimed the terminal.
			if unix.IoctlSetInt(int(tty.Fd()), unix.TCFLSH, unix.TCIFLUSH) == nil {
				ios.Stdin = tty
			}
		}
	}
	question := fmt.Sprintf("%s has %s free for results and datasets.\nUse %s instead, which has %s?",
		i.dir, term.Size(uint64(disk.Free)), dir, term.Size(uint64(free)))
	if yes, err := ios.Confirm(ctx, question); !yes {
		return i, err
	}
	env.Data = dir
	return planInstall(ctx, env, f)
}

// reportDisk prints the data directory and its free space, and names a much larger disk.
func reportDisk(ios *term.IO, dataDir string) {
	disk, err := diskbudget.Measure(dataDir)
	if err != nil {
		return
	}
	_, _ = fmt.Fprintf(ios.Stdout, "The data directory %s has %s free\n", dataDir, term.Size(uint64(disk.Free)))
	if dir, free := disk.Larger(); dir != "" {
		_, _ = fmt.Fprintf(ios.Stderr, "warning: %s is a much larger disk, with %s free\n         To use it: sudo cvlab install --move-to %s\n",
			filepath.Dir(dir), term.Size(uint64(free)), term.ShellLine([]string{dir}))
	}
}
