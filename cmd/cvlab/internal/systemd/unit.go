//go:build linux

// Package systemd writes the unit file of a node, and reads installed ones.
package systemd

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/template"

	escape "github.com/coreos/go-systemd/v22/unit"

	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/upgrade"
)

//go:embed cvlab.service.tmpl
var unitTemplate string

// DataMountVariable is the environment variable with which a unit tells its node that data exists,
// and on which disk. Older binaries ignore an unknown variable, but would not start with an unknown
// flag.
const DataMountVariable = "CVLAB_DATA_MOUNT"

// Unit is a systemd service that keeps a node running.
type Unit struct {
	// User makes it a user unit instead of a system unit.
	User bool
	// Name and Path identify the unit file.
	Name, Path string
	// Machine restricts the unit to the machine with this ID, for machines that share a home
	// directory.
	Machine string
	// Account is the account that the node runs as, or "" for the user's own.
	Account string
	// Mount is the mount point of the data disk, or "" for a node that may have no data yet.
	Mount string
	// Words is the node's command line.
	Words []string
}

// FindUnit returns the name and path of the unit for this machine.
func FindUnit(user bool) (Unit, error) {
	if !user {
		return Unit{Name: upgrade.Unit, Path: filepath.Join("/etc/systemd/system", upgrade.Unit)}, nil
	}
	home, err := os.UserConfigDir()
	if err != nil {
		return Unit{}, fmt.Errorf("find the user's unit directory: %w", err)
	}
	return UserUnit(home)
}

// UserUnit returns the name and path of this machine's unit in a user's config directory.
func UserUnit(home string) (Unit, error) {
	u := Unit{User: true, Name: upgrade.Unit}
	dir := filepath.Join(home, "systemd", "user")
	if datadir.OnNetwork(home) {
		host, err := os.Hostname()
		if err != nil {
			return u, fmt.Errorf("get the host name for the unit: %w", err)
		}
		id, err := os.ReadFile("/etc/machine-id")
		if err != nil {
			return u, fmt.Errorf("read the machine ID, which is required when the home directory is shared: %w", err)
		}
		u.Name = "cvlab-" + strings.ToLower(host) + ".service"
		u.Machine = strings.TrimSpace(string(id))
	}
	u.Path = filepath.Join(dir, u.Name)
	return u, nil
}

// Text returns the contents of the unit file.
func (u Unit) Text() (string, error) {
	t, err := template.New(u.Name).Parse(unitTemplate)
	if err != nil {
		return "", fmt.Errorf("parse the unit template: %w", err)
	}
	var text bytes.Buffer
	err = t.Execute(&text, struct {
		Unit
		Command, DataMount, MountUnit string
	}{u, commandLine(u.Words), strings.ReplaceAll(commandLine([]string{DataMountVariable + "=" + u.Mount}), "$$", "$"), u.mountUnit()})
	if err != nil {
		return "", fmt.Errorf("render the unit template: %w", err)
	}
	return text.String(), nil
}

// mountUnit returns the unit that mounts the data disk. It applies only to system services.
func (u Unit) mountUnit() string {
	if u.User || u.Mount == "/" || u.Mount == "" {
		return ""
	}
	return escape.UnitNamePathEscape(u.Mount) + ".mount"
}

// commandLine quotes words for systemd (systemd.service(5), "Command lines").
func commandLine(words []string) string {
	quoted := make([]string, len(words))
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `%`, `%%`, `$`, `$$`, "\n", `\n`)
	for i, w := range words {
		quoted[i] = escape.Replace(w)
		if w == "" || strings.ContainsAny(w, " \t\n\"'\\;") {
			quoted[i] = `"` + quoted[i] + `"`
		}
	}
	return strings.Join(quoted, " ")
}

// Write installs the unit file and returns a function that restores the previous one.
func (u Unit) Write() (undo func() error, err error) {
	text, err := u.Text()
	if err != nil {
		return nil, err
	}
	before, err := os.ReadFile(u.Path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		undo = func() error { return os.Remove(u.Path) }
	case err != nil:
		return nil, fmt.Errorf("read the existing unit: %w", err)
	default:
		undo = func() error { return os.WriteFile(u.Path, before, 0o644) }
	}
	if err := os.MkdirAll(filepath.Dir(u.Path), 0o755); err != nil {
		return nil, fmt.Errorf("write the unit: %w", err)
	}
	if err := os.WriteFile(u.Path, []byte(text), 0o644); err != nil {
		return nil, fmt.Errorf("write the unit: %w\nRun this command as root, or pass --user", err)
	}
	return undo, u.leaveShared()
}

// leaveShared prevents the unit that older versions wrote for all machines sharing this home
// directory from starting a second node on this machine.
func (u Unit) leaveShared() error {
	shared := filepath.Join(filepath.Dir(u.Path), upgrade.Unit)
	if _, err := os.Stat(shared); err != nil || u.Machine == "" {
		return nil
	}
	if err := os.MkdirAll(shared+".d", 0o755); err != nil {
		return fmt.Errorf("exclude this machine from the shared unit: %w", err)
	}
	text := "[Unit]\nConditionHost=!" + u.Machine + "\n"
	if err := os.WriteFile(filepath.Join(shared+".d", strings.TrimSuffix(u.Name, ".service")+".conf"), []byte(text), 0o644); err != nil {
		return fmt.Errorf("exclude this machine from the shared unit: %w", err)
	}
	return nil
}
