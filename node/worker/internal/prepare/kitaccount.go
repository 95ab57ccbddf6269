package prepare

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
)

// kitAccount says as whom the node runs what is in the kit; nil for the node's own account. Its imports and its git configuration start
// programs, so where experiments do not get root's rights, these do not either. They get those of the checkout's owner, or nobody's if that is root.
//
// Home is empty for an account that is no person's.
func (p *Preparer) kitAccount(ctx context.Context) *account.Person {
	if os.Geteuid() != 0 || p.replica.View().Accounts().Rule != fsm.AccountOfPerson {
		return nil
	}
	person := &account.Person{Account: account.Account{UID: account.Nobody, GID: account.Nobody, Umask: 0o022}, Name: "nobody"}
	info, err := os.Stat(p.cfg.Kit.Dir)
	if err != nil {
		return person
	}
	owner := info.Sys().(*syscall.Stat_t)
	if owner.Gid != 0 { // the checkout may be open to the lab's group only
		person.Groups = []uint32{owner.Gid}
	}
	if owner.Uid == 0 {
		return person
	}
	person.UID = owner.Uid
	ctx, cancel := context.WithTimeout(ctx, gitTime) // a start waits for this, too
	defer cancel()
	if name, err := account.HasID(ctx, person.UID); err == nil && name != "" {
		person.Name = name
		if found, err := p.accounts.find(ctx, name); err == nil && found.UID == person.UID {
			*person = *found
		}
	}
	return person
}

// temporaryHome makes a home for an account that has none: uv and many packages write caches there when they start.
func temporaryHome(a *account.Account) (string, error) {
	dir, err := os.MkdirTemp("", "cvlab-kit-")
	if err != nil {
		return "", fmt.Errorf("create a temporary home to test cvlab-kit: %w", err)
	}
	if err := os.Lchown(dir, int(a.UID), int(a.GID)); err != nil {
		return "", errors.Join(fmt.Errorf("create a temporary home to test cvlab-kit: %w", err), os.Remove(dir))
	}
	return dir, nil
}
