package accounts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// nscdSocket is where glibc asks before it reads /etc/passwd. It accepts a negative response.
const nscdSocket = "/var/run/nscd/socket"

// etcSuffix is appended to a user's own directory to name the directory of their copies.
const etcSuffix = ".etc"

// Prestart gives a user without a Unix account a name inside the run, which ssh and getpwuid
// require. The job sees copies of /etc/passwd and /etc/group with one more line. It also runs if
// this machine cannot mount them.
func (a *Hook) Prestart(ctx context.Context, o hook.Request) (res hook.Result, _ error) {
	user := o.Person
	if user == nil || o.InContainer() || user.Home != a.generatedHome(user.UID) {
		return res, nil
	}
	name := loginName(user)
	for _, db := range []struct{ file, line string }{
		{"/etc/passwd", fmt.Sprintf("%s:x:%d:%d::%s:%s\n", name, user.UID, user.GID, user.Home, user.Shell)},
		{"/etc/group", fmt.Sprintf("%s:x:%d:\n", name, user.GID)},
	} {
		// Only root can reach the copy; the job reads it through the mount.
		source := filepath.Join(a.Dirs.OwnDir(user.UID)+etcSuffix, filepath.Base(db.file))
		target, err := filepath.EvalSymlinks(db.file)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(source), 0o700)
		}
		if err == nil {
			err = copyWithLine(target, source, db.line)
		}
		if err != nil {
			a.Logger.InfoContext(ctx, "the user has no name inside the run", "user", user.Name, "error", err)
			return res, nil
		}
		res.Mounts = append(res.Mounts, executor.Mount{Source: source, Target: target, ReadOnly: true, Optional: true})
	}
	if socket, err := filepath.EvalSymlinks(nscdSocket); err == nil {
		res.Mounts = append(res.Mounts, executor.Mount{Source: os.DevNull, Target: socket, Optional: true})
	}
	return res, nil
}

// generatedHome returns the home directory of a user without a Unix account.
func (a *Hook) generatedHome(uid uint32) string { return filepath.Join(a.Dirs.OwnDir(uid), "home") }

// loginName returns a user's name without the characters that have a meaning in /etc/passwd.
func loginName(user *account.Person) string {
	name := strings.Map(func(r rune) rune {
		if r == ':' || r == ',' || unicode.IsSpace(r) || unicode.IsControl(r) {
			return '_'
		}
		return r
	}, user.Name)
	if name == "" || strings.ContainsAny(name[:1], "+-#") {
		return "_" + name
	}
	return name
}

// copyWithLine makes the file to a copy of from with one more line. The line is last, so a name
// such as root still resolves to the machine's account. An up-to-date copy is not replaced, because
// another job may be about to mount it.
func copyWithLine(from, to, line string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if len(data) > 0 && !bytes.HasSuffix(data, []byte("\n")) {
		data = append(data, '\n')
	}
	data = append(data, line...)
	if old, err := os.ReadFile(to); err == nil && bytes.Equal(old, data) {
		return nil
	}
	return atomicfile.WriteCached(to, data, 0o644)
}

// Remove deletes what this machine keeps for a generated account.
func (a *Hook) Remove(uid uint32) error {
	own := a.Dirs.OwnDir(uid)
	return errors.Join(os.RemoveAll(own), os.RemoveAll(own+etcSuffix))
}
