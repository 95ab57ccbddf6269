//go:build linux

package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/node/doctor"
)

// linger lets a user's services keep running while the user is logged out. Otherwise experiments
// are killed when the last session closes.
func (h *host) linger(ctx context.Context) {
	name := local.AccountName(os.Geteuid())
	out, err := exec.CommandContext(ctx, "loginctl", "show-user", name, "--property=Linger").Output()
	if err == nil && strings.TrimSpace(string(out)) == "Linger=yes" {
		return
	}
	if err := h.enableLingering(ctx, name); err == nil {
		fmt.Fprintf(h.ios.Stdout, "Enabled lingering: cvlab and its runs continue after %s logs out\n", name)
		return
	}
	fmt.Fprintf(h.ios.Stderr, "warning: when %s logs out, cvlab stops and ALL of its runs are killed\n"+
		"         To prevent this, ask an administrator to run: sudo loginctl enable-linger %[1]s\n", name)
}

// delegate keeps an account's systemd instance running. A system service with User= may not create
// scopes in the system instance, so its experiments get their cgroups from the account's.
func (h *host) delegate(ctx context.Context, account string) {
	if doctor.Lingers(account) {
		return
	}
	if err := h.enableLingering(ctx, account, account); err != nil {
		fmt.Fprintf(h.ios.Stderr, "warning: runs will not have their own share of the CPU: %v\n"+
			"         To fix this, run: sudo loginctl enable-linger %s\n", err, account)
		return
	}
	fmt.Fprintf(h.ios.Stdout, "Enabled lingering for %s, so that systemd divides CPU and memory among its runs\n", account)
}

// enableLingering records and enables lingering for an account that lacks it. args name the account
// to loginctl, unless it is the caller's.
func (h *host) enableLingering(ctx context.Context, account string, args ...string) error {
	h.made.Lingering = append(h.made.Lingering, account)
	err := h.save()
	if err == nil {
		err = h.execute(ctx, append([]string{"loginctl", "--no-ask-password", "enable-linger"}, args...))
	}
	if err != nil {
		h.made.Lingering = h.made.Lingering[:len(h.made.Lingering)-1]
		return errors.Join(err, h.save())
	}
	return nil
}
