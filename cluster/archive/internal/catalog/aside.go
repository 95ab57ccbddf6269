package catalog

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// asideMark stands between the name of the archive and the time at which it was put aside.
const asideMark = ".damaged-"

// PutAside takes an archive out of the way that cannot be opened. Others have what was in it, and bring it again.
func PutAside(dir string, logger *slog.Logger, cause error) error {
	if !mends(cause) {
		return cause
	}
	to := dir + asideMark + time.Now().UTC().Format("20060102T150405.000Z")
	if err := os.Rename(dir, to); err != nil {
		return errors.Join(cause, fmt.Errorf("quarantine the damaged archive: %w", err))
	}
	logger.Warn("the archive could not be opened and was quarantined; a new one will be filled from other machines", "lies_in", to, "error", cause)
	return nil
}

// mends says whether an empty archive would open where this one did not.
func mends(err error) bool {
	for _, e := range []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		if errors.Is(err, e) {
			return false
		}
	}
	return true
}

// FindAsides says in sentences which archives were put aside and lie there still.
func FindAsides(dir string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Dir(dir))
	if err != nil {
		return nil, fmt.Errorf("list quarantined archives: %w", err)
	}
	var all []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), filepath.Base(dir)+asideMark) {
			all = append(all, filepath.Join(filepath.Dir(dir), e.Name()))
		}
	}
	slices.Sort(all)
	switch n := len(all); n {
	case 0:
		return nil, nil
	case 1:
		return []string{"the archive was damaged and quarantined in " + all[0] + "; you can delete it once the copies from other machines are restored"}, nil
	default:
		return []string{fmt.Sprintf("the archive was damaged and quarantined %d times, most recently in %s; you can delete the quarantined archives once the copies from other machines are restored", n, all[n-1])}, nil
	}
}
