//go:build linux

package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/supervisor"
)

// UninstallCommand returns "cvlab uninstall".
func UninstallCommand(ios *term.IO) *cobra.Command {
	var f installFlags
	c := &cobra.Command{
		Use:   "uninstall",
		Short: "Remove the systemd service, keeping data and active runs",
		Long: `Remove the systemd service, and revert the changes that install made to this machine. Files that
you have edited are kept, and so are the binary, the data and active runs.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return uninstall(cmd.Context(), ios, f) },
	}
	f.define(c)
	return c
}

func uninstall(ctx context.Context, ios *term.IO, f installFlags) error {
	u, err := systemd.FindUnit(f.user)
	if err != nil {
		return err
	}
	h, err := openHost(serviceOf(ios, u), u.Path)
	if err != nil {
		return err
	}
	dir := systemd.InstalledData(u.Path)
	if f.print {
		h.say("# %s\n# rm %s\n# %s", strings.Join(h.command("disable", "--now", u.Name), " "), u.Path, strings.Join(h.command("daemon-reload"), " "))
		for _, step := range h.planRevert(dir) {
			h.say("# %s", step.command)
		}
		return nil
	}
	if _, err := os.Stat(u.Path); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s not found\nPass --user to uninstall a user service, or omit it for the system service", u.Path)
	}
	if err := h.saveEditedUnit(); err != nil {
		return err
	}
	if err := h.run(ctx, "disable", "--now", u.Name); err != nil {
		return err
	}
	if err := os.Remove(u.Path); err != nil {
		return fmt.Errorf("remove the unit: %w", err)
	}
	reloaded := h.run(ctx, "daemon-reload")
	h.say("Removed %s. Active runs continue, and the data remains in %s (to use it again: cvlab up --data %[2]s)",
		u.Path, cmp.Or(dir, "its directory"))
	h.perform(ctx, h.planRevert(dir)...)
	return reloaded
}

// planRevert returns the steps that undo those recorded changes that are still as install made
// them. dir is the node's data directory.
func (h *host) planRevert(dir string) (steps []hostStep) {
	keep := func(what, why string) {
		steps = append(steps, hostStep{"keep " + what, func(context.Context) error {
			h.say("Kept %s, because %s", what, why)
			return nil
		}})
	}
	switch now := fileDigest(h.dropIn()); {
	case h.made.DropIn == "" || now == "":
	case now != h.made.DropIn:
		keep(h.dropIn(), "it was edited")
	default:
		steps = append(steps, hostStep{"rm " + h.dropIn() + ", and reload systemd-logind", h.removeDropIn})
	}
	if target, err := os.Readlink(h.link); err == nil && target == h.made.Link { // a package may have replaced it
		steps = append(steps, hostStep{"rm " + h.link, func(context.Context) error {
			if err := os.Remove(h.link); err != nil {
				return err
			}
			h.say("Removed the link %s. The binary remains: sudo %s", h.link, target)
			return nil
		}})
	}
	for _, account := range slices.Compact(slices.Sorted(slices.Values(h.made.Lingering))) {
		if hasRunningAttempts(dir) {
			keep("lingering for "+account, "the active runs need it. Afterward, run: sudo loginctl disable-linger "+account)
			continue
		}
		steps = append(steps, hostStep{"loginctl disable-linger " + account, func(ctx context.Context) error {
			if err := h.execute(ctx, []string{"loginctl", "--no-ask-password", "disable-linger", account}); err != nil {
				return err
			}
			h.say("Disabled lingering for %s", account)
			return nil
		}})
	}
	if h.made.Unit != "" {
		steps = append(steps, hostStep{"rm " + h.record(), func(context.Context) error { return os.Remove(h.record()) }})
	}
	return steps
}

func (h *host) removeDropIn(ctx context.Context) error {
	if err := os.Remove(h.dropIn()); err != nil {
		return err
	}
	if h.made.DropInDir {
		_ = os.Remove(filepath.Dir(h.dropIn())) // fails if it holds other files
	}
	h.say("Removed %s, so a logout deletes the user's shared memory again", h.dropIn())
	return h.reloadLogind(ctx)
}

// hasRunningAttempts reports whether a supervisor holds the lock of an attempt in a data directory.
func hasRunningAttempts(dir string) bool {
	attempts, _ := os.ReadDir(filepath.Join(dir, "attempts")) // missing before the first start
	return slices.ContainsFunc(attempts, func(a fs.DirEntry) bool {
		alive, _ := supervisor.Alive(filepath.Join(dir, "attempts", a.Name())) // false for other files
		return alive
	})
}
