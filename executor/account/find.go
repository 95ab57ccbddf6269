package account

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"time"
)

// Person is an account on this machine, with its login information.
type Person struct {
	Account
	Name, Home, Shell string
}

var (
	// ErrUnknown is returned when the machine has no account with the given name.
	ErrUnknown = errors.New("this machine has no such account")
	// ErrSystem is returned for root and for service accounts.
	ErrSystem = errors.New("it is a system account")
	// ErrSilent is returned when the machine's account lookup tools fail.
	ErrSilent = errors.New("account lookup failed on this machine")
	// ErrNoID means that a user has no account here, and that the cluster has not assigned an ID.
	ErrNoID = errors.New("the user has no user ID yet")
)

// findTime is the timeout for an account lookup, which may query a directory service over the
// network.
const findTime = 10 * time.Second

// Find looks up an account by name with the machine's own tools, because this binary cannot see
// LDAP or SSSD accounts itself. The returned name may differ from the requested one: some directory
// services treat Ana as ana, or omit the domain.
func Find(ctx context.Context, name string) (*Person, error) {
	if !ValidName(name) {
		return nil, ErrUnknown
	}
	ctx, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	p, err := entry(ctx, name)
	if err != nil {
		return nil, err
	}
	if p.UID < firstPerson() || p.UID == Nobody || p.GID == 0 {
		return nil, fmt.Errorf("user %d: %w", p.UID, ErrSystem)
	}
	out, err := ask(ctx, "id", "-G", name)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSilent, err)
	}
	for word := range strings.FieldsSeq(out) {
		gid, err := strconv.ParseUint(word, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("%w: id -G printed %q", ErrSilent, out)
		}
		if uint32(gid) != p.GID {
			p.Groups = append(p.Groups, uint32(gid))
		}
	}
	return p, nil
}

// Nobody is the user and group ID for anything that has no owner.
const Nobody = 65534

// ValidName reports whether name is a possible account name. A number is not, because it would be
// looked up as a user ID.
func ValidName(name string) bool {
	return name != "" && len(name) <= 256 && name[0] != '-' && strings.Trim(name, "0123456789") != "" && !strings.ContainsFunc(name, func(c rune) bool {
		return c <= ' ' || c == 0x7f || strings.ContainsRune(":/,", c)
	})
}

// entry reads the account's entry in the user database.
func entry(ctx context.Context, name string) (*Person, error) {
	line, err := ask(ctx, "getent", "passwd", name)
	switch exit, ended := errors.AsType[*exec.ExitError](err); {
	case errors.Is(err, exec.ErrNotFound): // a minimal system without directory services
		u, err := user.Lookup(name)
		if err != nil {
			return nil, ErrUnknown
		}
		line = strings.Join([]string{u.Username, "", u.Uid, u.Gid, "", u.HomeDir, ""}, ":")
	case ended && exit.ExitCode() == 2:
		return nil, ErrUnknown
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrSilent, err)
	}
	f := strings.Split(strings.TrimSpace(line), ":")
	if len(f) != 7 {
		return nil, fmt.Errorf("%w: getent printed %q", ErrSilent, line)
	}
	uid, err1 := strconv.ParseUint(f[2], 10, 32)
	gid, err2 := strconv.ParseUint(f[3], 10, 32)
	if err := errors.Join(err1, err2); err != nil {
		return nil, fmt.Errorf("%w: getent printed %q", ErrSilent, line)
	}
	return &Person{UID: uint32(uid), GID: uint32(gid), Umask: 0o022, Name: f[0], Home: f[5], Shell: f[6]}, nil
}

// HasID returns the name of this machine's account with the given user ID, or "" if there is none.
func HasID(ctx context.Context, uid uint32) (name string, err error) {
	ctx, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	line, err := ask(ctx, "getent", "passwd", strconv.FormatUint(uint64(uid), 10))
	if exit, ended := errors.AsType[*exec.ExitError](err); errors.Is(err, exec.ErrNotFound) || (ended && exit.ExitCode() == 2) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrSilent, err)
	}
	name, _, _ = strings.Cut(line, ":")
	return name, nil
}

func ask(ctx context.Context, program string, args ...string) (string, error) {
	c := exec.CommandContext(ctx, program, args...)
	c.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}
	c.WaitDelay = time.Second
	out, err := c.Output()
	if ctx.Err() != nil {
		return "", fmt.Errorf("%s did not respond within %s", program, findTime)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", program, err)
	}
	return string(out), nil
}

// firstPerson returns the lowest user ID of a regular user, as configured by the distribution.
// Lower IDs belong to services.
func firstPerson() uint32 {
	const usual = 1000
	text, err := os.ReadFile("/etc/login.defs")
	if err != nil {
		return usual
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) >= 2 && f[0] == "UID_MIN" {
			if n, err := strconv.ParseUint(f[1], 10, 32); err == nil && n > 0 {
				return uint32(n)
			}
		}
	}
	return usual
}
