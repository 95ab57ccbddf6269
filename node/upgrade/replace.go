package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// replacement is the content of DATA/upgrade.json: the instructions for the upgrade guard and,
// later, the outcome.
type replacement struct {
	SHA256  string          `json:"sha256"`
	Version string          `json:"version"`
	File    string          `json:"file"` // the binary to replace
	Service service         `json:"service"`
	PID     int             `json:"pid"` // the node process that runs the old binary
	State   string          `json:"state"`
	Reason  message.Message `json:"reason,omitzero"`
}

func replacementFile(dataDir string) string { return filepath.Join(dataDir, "upgrade.json") }

func (r replacement) write(dataDir string) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("record the upgrade: %w", err)
	}
	return atomicfile.Write(replacementFile(dataDir), append(data, '\n'), 0o600)
}

func readReplacement(dataDir string) (*replacement, error) {
	data, err := os.ReadFile(replacementFile(dataDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var r replacement
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err != nil {
		return nil, fmt.Errorf("read the status of the last upgrade: %w", err)
	}
	return &r, nil
}

// lockUpgrade acquires the lock that the upgrade guard holds. It returns nil if the lock is already
// held.
func lockUpgrade(dataDir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dataDir, "upgrade.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock upgrades: %w", err)
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		return f, nil
	}
	f.Close()
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, nil
	}
	return nil, fmt.Errorf("lock upgrades: %w", err)
}

// lastUpgrade returns the outcome of the last upgrade. runs is the checksum of the running binary.
func lastUpgrade(dataDir, runs string) (*api.Upgraded, error) {
	r, err := readReplacement(dataDir)
	if r == nil || err != nil {
		return nil, err
	}
	if r.State == api.UpgradeBegun {
		free, err := lockUpgrade(dataDir)
		if err != nil {
			return nil, err
		}
		if free != nil { // the guard is gone, e.g. after a power loss
			free.Close()
			// The guard may have just finished.
			if r, err = readReplacement(dataDir); r == nil || err != nil {
				return nil, err
			}
			if r.State == api.UpgradeBegun {
				r.State = api.UpgradeFailed
				r.Reason = message.New("upgrade.broke_off")
				if runs == r.SHA256 {
					r.State = api.UpgradeDone
					r.Reason = message.Message{}
				}
			}
		}
	}
	u := &api.Upgraded{SHA256: r.SHA256, State: r.State}
	u.Reason = u.Codes.Say("reason", r.Reason)
	return u, nil
}

// replace starts the guard that installs the binary on this machine. The guard is a separate
// process because the node exits during the upgrade.
func (p *Programs) replace(of api.ProgramOf, program api.Program) (api.ProgramOf, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	keeper, why := p.keeper()
	if !why.IsZero() {
		return of, &message.Error{Message: why}
	}
	held, err := lockUpgrade(p.dataDir)
	if err != nil {
		return of, err
	}
	if held == nil {
		if now, err := readReplacement(p.dataDir); err != nil || now == nil || now.SHA256 != program.SHA256 {
			return of, message.Err("upgrade.under_way").Because(err)
		}
		return of, nil // duplicate request
	}
	defer held.Close() // the guard holds the lock too
	r := replacement{SHA256: program.SHA256, Version: program.Version, File: of.File, Service: *keeper, PID: os.Getpid(), State: api.UpgradeBegun}
	if err := r.write(p.dataDir); err != nil {
		return of, err
	}
	if err := startGuard(p.dataDir, held); err != nil {
		r.State = api.UpgradeFailed
		r.Reason = message.New("upgrade.failed", "why", err)
		return of, errors.Join(err, r.write(p.dataDir))
	}
	p.logger.Info("replacing this node's binary; systemd will restart the node", "version", program.Version, "sha256", program.SHA256)
	of.Upgrade = &api.Upgraded{SHA256: r.SHA256, State: r.State}
	return of, nil
}

// startGuard starts the currently running binary as the upgrade guard, even if its file has since
// been replaced.
func startGuard(dataDir string, held *os.File) error {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("start the upgrade guard: %w", err)
	}
	defer null.Close()
	log, err := os.OpenFile(filepath.Join(dataDir, "upgrade.log"), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("start the upgrade guard: %w", err)
	}
	defer log.Close()
	var env []string
	for _, kv := range os.Environ() {
		if name, _, _ := strings.Cut(kv, "="); name != "NOTIFY_SOCKET" && !strings.HasPrefix(name, "WATCHDOG_") {
			env = append(env, kv)
		}
	}
	guard, err := os.StartProcess(proc.Executable, []string{"cvlab", GuardCommand, "--data", dataDir}, &os.ProcAttr{
		Dir: "/", Env: env, Files: []*os.File{null, log, log, held}, Sys: &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		return fmt.Errorf("start the upgrade guard: %w", err)
	}
	return guard.Release() // the guard outlives this process
}
