//go:build linux

package service

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/node/doctor"
)

// logindText is the content of the drop-in for systemd-logind.
const logindText = `# Written by cvlab install, and removed by cvlab uninstall unless you edit it.
# Experiments have no login session, so a logout would delete their shared memory.
[Login]
RemoveIPC=no
`

// A host is the machine around a service. install records its changes to it beside the unit, so
// that uninstall can tell them from an administrator's.
type host struct {
	service
	unit string // path of the unit file
	// logind is the configuration file of systemd-logind, and link is a path that every sudo
	// searches.
	logind, link string
	made         hostChanges
}

// hostChanges is the record of install's changes. Each is recorded before it is made.
type hostChanges struct {
	Unit      string   `json:"unit"` // digest of the unit file
	DropIn    string   `json:"drop_in,omitempty"`
	DropInDir bool     `json:"drop_in_dir,omitempty"`
	Link      string   `json:"link,omitempty"` // its target
	Lingering []string `json:"lingering,omitempty"`
}

// A hostStep is one change to the host. --print shows it instead of applying it.
type hostStep struct {
	command string
	apply   func(context.Context) error
}

func openHost(s service, unit string) (*host, error) {
	h := &host{service: s, unit: unit, logind: "/etc/systemd/logind.conf", link: local.SudoBinary}
	data, err := os.ReadFile(h.record())
	if err == nil {
		err = json.Unmarshal(data, &h.made)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w\nDelete that file to continue; uninstall then leaves earlier changes in place", h.record(), err)
	}
	return h, nil
}

func (h *host) record() string { return h.unit + ".changes" }
func (h *host) dropIn() string { return filepath.Join(h.logind+".d", "50-cvlab.conf") }

func (h *host) save() error {
	data, _ := json.Marshal(h.made) // it holds only strings and booleans
	return atomicfile.Write(h.record(), append(data, '\n'), 0o644)
}

func (h *host) say(format string, args ...any) { fmt.Fprintf(h.ios.Stdout, format+"\n", args...) }

func digest(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// fileDigest returns the digest of a file, or "" if it cannot be read.
func fileDigest(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return digest(data)
}

// saveEditedUnit copies a unit file that install is not known to have written, before it is
// replaced or removed.
func (h *host) saveEditedUnit() error {
	data, err := os.ReadFile(h.unit)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && digest(data) == h.made.Unit) {
		return nil
	}
	saved := h.unit + "." + digest(data)[:8] + ".saved"
	if err == nil {
		err = atomicfile.Write(saved, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save a copy of the unit: %w", err)
	}
	fmt.Fprintf(h.ios.Stderr, "Saved the existing unit as %s, because it may have been edited. Keep your own settings in a drop-in: systemctl%s edit %s\n",
		saved, userFlag(h.user), h.name)
	return nil
}

// plan returns the changes that a system service needs and the machine lacks. perUser is set if the
// node can run experiments under their users' accounts.
func (h *host) plan(ctx context.Context, binary string, perUser bool) (steps []hostStep) {
	if perUser && doctor.RemovesIPC(ctx) {
		steps = append(steps, hostStep{"set RemoveIPC=no in " + h.dropIn() + ", and reload systemd-logind", h.keepSharedMemory})
	}
	// Root must not be led to a binary that another account can replace.
	if _, err := os.Lstat(h.link); errors.Is(err, fs.ErrNotExist) && sudoLacksCvlab(ctx, binary) && (binary == systemBinary || foreignPart(binary) == "") {
		steps = append(steps, hostStep{"ln -s " + binary + " " + h.link, func(context.Context) error { return h.linkBinary(binary) }})
	}
	return steps
}

// apply records the installed unit and makes the changes.
func (h *host) apply(ctx context.Context, steps []hostStep) {
	h.made.Unit = fileDigest(h.unit)
	h.perform(ctx, hostStep{"write " + h.record(), func(context.Context) error { return h.save() }})
	h.perform(ctx, steps...)
}

// perform applies steps. The service is already installed or removed, so a failure is a warning.
func (h *host) perform(ctx context.Context, steps ...hostStep) {
	for _, step := range steps {
		if err := step.apply(ctx); err != nil {
			fmt.Fprintf(h.ios.Stderr, "warning: this step failed and is left to you: %s\n         %v\n", step.command, err)
		}
	}
}

var removeIPCLine = regexp.MustCompile(`(?m)^\s*RemoveIPC\s*=\s*(?i:yes|y|true|t|on|1)\s*$`)

// keepSharedMemory turns off RemoveIPC, unless an administrator has turned it on.
func (h *host) keepSharedMemory(ctx context.Context) error {
	const remedy = "\n         A logout can break the user's runs. Set RemoveIPC=no there, then run: sudo systemctl kill -s HUP systemd-logind"
	files, _ := filepath.Glob(h.logind + ".d/*.conf") // the pattern is valid
	for _, file := range append(files, h.logind) {
		text, _ := os.ReadFile(file) // the main file is optional
		if removeIPCLine.Match(text) || (file == h.dropIn() && string(text) != logindText) {
			return fmt.Errorf("%s has an administrator's setting, which cvlab does not override%s", file, remedy)
		}
	}
	if _, err := os.Lstat(h.dropIn()); err != nil {
		_, err := os.Stat(filepath.Dir(h.dropIn()))
		h.made.DropIn = digest([]byte(logindText))
		h.made.DropInDir = h.made.DropInDir || err != nil
		if err := errors.Join(h.save(), atomicfile.MkdirAll(filepath.Dir(h.dropIn()), 0o755)); err != nil {
			return err
		}
		if err := atomicfile.Write(h.dropIn(), []byte(logindText), 0o644); err != nil {
			return err
		}
	}
	if err := h.reloadLogind(ctx); err != nil {
		return err
	}
	limit, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if local.Until(limit, "systemd-logind to reload", func() bool { return !doctor.RemovesIPC(ctx) }) != nil {
		return fmt.Errorf("another file overrides it; find it with systemd-analyze cat-config systemd/logind.conf%s", remedy)
	}
	h.say("Wrote %s (RemoveIPC=no), so that a logout does not delete the shared memory of runs", h.dropIn())
	return nil
}

// reloadLogind makes systemd-logind read its configuration. A restart could end desktop sessions,
// and its unit has no reload before systemd 253.
func (h *host) reloadLogind(ctx context.Context) error {
	if h.run(ctx, "is-active", "--quiet", "systemd-logind.service") != nil {
		return nil
	}
	return h.run(ctx, "kill", "--signal=HUP", "systemd-logind.service")
}

// sudoLacksCvlab reports whether "sudo cvlab" will find no program once binary is installed, as on
// RHEL and Rocky Linux, whose sudo does not search /usr/local/bin.
func sudoLacksCvlab(ctx context.Context, binary string) bool {
	if os.Geteuid() != 0 { // an ordinary user's attempt could be reported as an incident
		return false
	}
	out, err := exec.CommandContext(ctx, "sudo", "-n", "/bin/sh", "-c", `echo "$PATH"`).Output()
	if err != nil {
		return false
	}
	for _, dir := range filepath.SplitList(strings.TrimSpace(string(out))) {
		path := filepath.Join(dir, "cvlab")
		if _, err := os.Stat(path); err == nil || path == binary {
			return false
		}
	}
	return true
}

func (h *host) linkBinary(binary string) error {
	h.made.Link = binary
	if err := h.save(); err != nil {
		return err
	}
	if err := os.Symlink(binary, h.link); err != nil {
		return err
	}
	h.say("Linked %s to %s, because sudo does not search that directory", h.link, binary)
	return nil
}
