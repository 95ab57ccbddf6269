package runaccess

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
)

var (
	// ErrDenied is the cause of a *message.Error that explains why a reader may not access a file.
	ErrDenied = errors.New("access denied")
	// ErrSealed means that this node cannot decrypt, and so cannot mask, a secret of the run.
	ErrSealed = errors.New("a secret of the run cannot be masked on this node")
	// ErrNoCode means that a run's shipped code is unavailable, so its private parts are unknown.
	ErrNoCode = errors.New("the code of the run is unavailable")
)

// Source lists and opens the files of runs. Paths are relative to the run directory and satisfy
// fs.ValidPath; runs.Output is the run's output. Only regular files are opened. Errors wrap
// fs.ErrNotExist, runs.ErrLost, runs.ErrNotRegular or runs.ErrChanged, or are network errors.
type Source interface {
	// List returns up to limit files, after the previous page's Next; "" starts the listing.
	List(ctx context.Context, run runs.Ref, after string, limit int) (runs.Page, error)
	// Open opens one file for reading.
	Open(ctx context.Context, run runs.Ref, path string) (*runs.Reader, error)
}

// Store provides the unmasked files of all runs, on any machine.
type Store interface {
	Source
	// Follow returns a part of a file that may still grow.
	Follow(ctx context.Context, run runs.Ref, path string, part runs.Part) (runs.Chunk, error)
	// Sum returns the SHA-256 of a part of a file, or runs.ErrChanged if the file is too short.
	Sum(ctx context.Context, run runs.Ref, path string, part runs.Part) ([]byte, error)
	// Resolve returns the path that a name leads to through symbolic links inside the run, or
	// runs.ErrNotRegular if one leaves it.
	Resolve(ctx context.Context, run runs.Ref, path string) (string, error)
	// Copies returns the number of reachable machines, including the run's own, that have the
	// content of its least-copied file.
	Copies(ctx context.Context, run runs.Ref) (int, error)
	// Protected returns the times of the run's newest save and of the newest that another machine
	// has.
	Protected(ctx context.Context, run runs.Ref) (runs.Protection, error)
}

// Gate provides a Store's files, filtered and masked for each reader. It is safe for concurrent
// use.
type Gate struct {
	store   Store
	view    func() fsm.View
	masks   *maskCache
	shipped *shippedCache
}

// New returns a gate for store. view returns the current, unrestricted state. code and secrets may
// be nil if none are stored.
func New(store Store, code CodeStore, view func() fsm.View, secrets Secrets) *Gate {
	shipped := &shippedCache{store: code}
	masks := &maskCache{secrets: secrets, shipped: shipped, bySubmission: map[maskKey]Masks{}, byValues: map[[sha256.Size]byte]credential.Mask{}}
	return &Gate{store: lossReporter{store, view}, view: view, masks: masks, shipped: shipped}
}

// Masks returns the masks of an experiment, for masking text that is not in the store.
func (g *Gate) Masks(e *fsm.Experiment) (Masks, error) { return g.masks.of(g.view(), e, true) }

type readerKind int

const (
	userReader readerKind = iota
	jobReader
	sharedReader
	projectReader // any reader of the project but the owner and administrators
)

// Files is one reader's view of the store. It implements Source. Permissions are checked on every
// call.
type Files struct {
	gate  *Gate
	kind  readerKind
	user  string
	admin bool
	// allCheckpoints is set by WithAllCheckpoints.
	allCheckpoints bool
}

// ForUser returns the files that a caller of the API may read.
func (g *Gate) ForUser(user string, admin bool) Files {
	return Files{gate: g, kind: userReader, user: user, admin: admin}
}

// ForJob returns the files that may be copied into a user's run. The user's own files are unmasked.
// Other users' files are masked even for an administrator, because all users can read the receiving
// run.
func (g *Gate) ForJob(user string) Files { return Files{gate: g, kind: jobReader, user: user} }

// Shared returns the files used to derive data for all readers of a run, such as metrics. Code
// that serves this data must check that the caller may read the run's project.
func (g *Gate) Shared() Files { return Files{gate: g, kind: sharedReader} }

// WithAllCheckpoints returns files whose listings include the checkpoints in datasets that the reader
// may not use. Without them, another checkpoint would silently become the best.
func (f Files) WithAllCheckpoints() Files {
	f.allCheckpoints = true
	return f
}

// grant describes a reader's access to one experiment.
type grant struct {
	Files
	view       fsm.View
	experiment *fsm.Experiment
	// privileged is set for the owner and for administrators, who may read every file.
	privileged bool
	// binary also applies to the names of files.
	output, text, binary credential.Mask
	lost                 []*fsm.Secret    // see Masks
	codeOf               map[uint64]error // the results of checkCode, by batch
}

func (f Files) grant(experiment uint64) (*grant, error) {
	v := f.gate.view()
	e := v.Experiment(experiment)
	if e == nil {
		return nil, fmt.Errorf("experiment %d: %w", experiment, fs.ErrNotExist)
	}
	owner := f.kind != sharedReader && f.user == e.User
	g := &grant{Files: f, view: v, experiment: e, privileged: owner || f.admin, codeOf: map[uint64]error{}}
	if owner && f.kind == jobReader {
		return g, nil
	}
	if !g.privileged && !f.readsProject(v, e) {
		return nil, errRunPrivate(e)
	}
	// Only other users depend on the code being available.
	m, err := f.gate.masks.of(v, e, !g.privileged && f.kind != sharedReader)
	g.lost = m.lost
	switch {
	case owner:
		g.output = m.Credentials
	case f.admin:
		g.output = m.All
	case f.kind == sharedReader: // a secret lost in a restore must not hide the curves
		g.output = m.Credentials
	case err != nil:
		return nil, err
	case f.kind == projectReader: // keys of known forms are masked in any cluster
		g.output = m.known
	default:
		g.output = m.All
	}
	if !g.privileged {
		g.text = g.output
		g.binary = m.Credentials.ForBinary()
	}
	return g, nil
}

func (f Files) readsProject(v fsm.View, e *fsm.Experiment) bool {
	if f.kind == sharedReader || f.kind == projectReader || !v.For(f.user).Hides(e.ID) {
		return true
	}
	if f.kind == jobReader { // roles belong to tokens, which a submission does not record
		for a := range v.AllAccess() {
			isOfUser := (a.Kind == fsm.AccessUser || a.Kind == fsm.AccessSession) && a.User == f.user
			if isOfUser && a.Role == fsm.Admin && !a.Expired(time.Now()) {
				return true
			}
		}
	}
	return false
}
