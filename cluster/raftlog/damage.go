package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// ErrDamaged marks files in the data directory that this program cannot go on from; see
// DamageError.
var ErrDamaged = errors.New("this machine's cluster state is damaged")

// DamageError says which file is damaged, how, and what a person can do. It is an ErrDamaged.
type DamageError struct {
	// File is the damaged file, Part the place in it.
	File, Part string
	// Err is what is wrong there.
	Err error
	// Members says how many other members the node knows of; negative when it does not know.
	Members int
	// Peer is the mesh address of one of them.
	Peer string
}

// Damage is a DamageError of a file before anybody has looked who the others are.
func Damage(file, part string, err error) error {
	return &DamageError{File: file, Part: part, Err: err, Members: -1}
}

// Unwrap gives ErrDamaged and the cause.
func (e *DamageError) Unwrap() []error { return []error{ErrDamaged, e.Err} }

// Error gives one paragraph: what is damaged, what it means for what runs here, and the commands
// that lead out.
func (e *DamageError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s is damaged (", e.File)
	if e.Part != "" {
		fmt.Fprintf(&b, "%s: ", e.Part)
	}
	fmt.Fprintf(&b, "%v), so this machine cannot rejoin under its old identity: it may have lost votes or entries that it acknowledged. "+
		"Active runs continue. ", e.Err)
	join := fmt.Sprintf("create a token on another member with: cvlab token create --join, then run here: cvlab join %s --as-new", e.peer())
	alone := "to see what can be recovered, run here: cvlab admin recover"
	switch {
	case e.Members > 0:
		fmt.Fprintf(&b, "To rejoin as a new machine, %s (after confirmation, this stops the runs on this machine; the damaged files are preserved). "+
			"If the other members are permanently lost, %s.", join, alone)
	case e.Members == 0:
		fmt.Fprintf(&b, "This machine is the only member of its cluster; %s.", alone)
	default:
		fmt.Fprintf(&b, "If the cluster has other members, %s. If this was its only member, %s.", join, alone)
	}
	return b.String()
}

func (e *DamageError) peer() string {
	if e.Peer == "" {
		return "PEER"
	}
	return e.Peer
}

// Quarantine moves files or directories of a data directory to where damaged ones are kept for
// whoever wants to look at them, and gives that directory. Those that are not there are passed
// over.
func Quarantine(dataDir string, now time.Time, names ...string) (string, error) {
	kept := QuarantineDir(dataDir, now)
	for _, name := range names {
		if err := quarantine(filepath.Join(dataDir, name), filepath.Join(kept, name)); err != nil {
			return kept, fmt.Errorf("quarantine %s: %w", name, err)
		}
	}
	return kept, nil
}

func quarantine(from, to string) error {
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := atomicfile.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	if _, err := os.Lstat(to); err == nil {
		to += time.Now().UTC().Format("-150405.000000000")
	}
	return atomicfile.Rename(from, to)
}

// QuarantineDir is where Quarantine moves files at a moment.
func QuarantineDir(dataDir string, now time.Time) string {
	return filepath.Join(dataDir, "damaged-"+now.UTC().Format("20060102T150405Z"))
}
