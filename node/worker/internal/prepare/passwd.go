package prepare

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// nscdSocket is where glibc asks before it reads /etc/passwd. It accepts a negative response.
const nscdSocket = "/var/run/nscd/socket"

// etcSuffix is appended to a user's own directory to name the directory of their copies.
const etcSuffix = ".etc"

// nameUser gives a user without a Unix account a name inside the run, which ssh and getpwuid
// require. The job sees copies of /etc/passwd and /etc/group with one more line. It also runs if
// this machine cannot mount them.
func (p *Preparer) nameUser(ctx context.Context, o Request, job *executor.Job) {
	user := o.person
	if user == nil || user.Home != p.dirs.generatedHome(user.UID) {
		return
	}
	name := loginName(user)
	for _, db := range []struct{ file, line string }{
		{"/etc/passwd", fmt.Sprintf("%s:x:%d:%d::%s:%s\n", name, user.UID, user.GID, user.Home, user.Shell)},
		{"/etc/group", fmt.Sprintf("%s:x:%d:\n", name, user.GID)},
	} {
		// Only root can reach the copy; the job reads it through the mount.
		source := filepath.Join(p.dirs.ownDir(user.UID)+etcSuffix, filepath.Base(db.file))
		target, err := filepath.EvalSymlinks(db.file)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(source), 0o700)
		}
		if err == nil {
			err = copyWithLine(target, source, db.line)
		}
		if err != nil {
			p.logger.InfoContext(ctx, "the user has no name inside the run", "user", user.Name, "error", err)
			return
		}
		job.Mounts = append(job.Mounts, executor.Mount{Source: source, Target: target, ReadOnly: true, Optional: true})
	}
	if socket, err := filepath.EvalSymlinks(nscdSocket); err == nil {
		job.Mounts = append(job.Mounts, executor.Mount{Source: os.DevNull, Target: socket, Optional: true})
	}
}

// generatedHome returns the home directory of a user without a Unix account.
func (l *Layout) generatedHome(uid uint32) string { return filepath.Join(l.ownDir(uid), "home") }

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

// copyWithLine makes the file to a copy of from with one more line. The line is last, so a name such
// as root still resolves to the machine's account. An up-to-date copy is not replaced, because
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
