package doctor

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/datadir"
)

// CheckAccess returns an error, with the fix, if experiments under users' accounts could not reach
// the data directory of a node that this process would start. That requires both a parent directory
// that other accounts cannot enter, and a machine that denies mount namespaces to root. The data
// directory need not exist. CheckAccess returns nil unless this process runs as root.
func CheckAccess(dataDir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	dir, err := filepath.Abs(dataDir)
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	if nearest := datadir.Nearest(dir); nearest != dir {
		if dir, err = os.MkdirTemp(nearest, ".cvlab-doctor-"); err != nil {
			return fmt.Errorf("test the data directory: %w; choose another one with --data", err)
		}
		defer func() { _ = os.Remove(dir) }() // empty
	}
	user := &account.Account{UID: account.Nobody, GID: account.Nobody}
	if user.Passage, err = user.FindPassage(dir); err != nil {
		return message.Err("doctor.no_accounts", "error", err)
	}
	if err := user.Do(func() {}); err != nil && user.Passage != nil {
		return message.Err("doctor.directory_closed", "dir", user.Passage.Closed[0], "error", err)
	}
	return nil
}
