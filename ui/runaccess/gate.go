package runaccess

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

var (
	// ErrDenied is the cause of a *message.Error that explains why a reader may not access a file.
	ErrDenied = errors.New("access denied")
	// ErrSealed means that this node cannot decrypt, and so cannot mask, a secret of the run.
	ErrSealed = errors.New("a secret of the run cannot be masked on this node")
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
	store Store
	view  func() fsm.View
	masks *MaskCache
}

// New returns a gate for store. view returns the current, unrestricted state.
func New(store Store, view func() fsm.View, secrets Secrets) *Gate {
	return &Gate{store: lossReporter{store, view}, view: view, masks: NewMaskCache(secrets)}
}

// Masks returns the masks of an experiment, for masking text that is not in the store.
func (g *Gate) Masks(e *fsm.Experiment) (Masks, error) { return g.masks.Of(g.view(), e) }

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
}

// ForUser returns the files that a caller of the API may read.
func (g *Gate) ForUser(user string, admin bool) Files {
	return Files{gate: g, kind: userReader, user: user, admin: admin}
}

// ForJob returns the files that may be copied into a user's run. The user's own files are unmasked.
// Other users' files are masked even for an administrator, because all users can read the receiving
// run.
func (g *Gate) ForJob(user string) Files { return Files{gate: g, kind: jobReader, user: user} }

// Shared returns the files used to derive data for all readers of a run, such as metrics and media
// listings. Code that serves this data must check that the caller may read the run's project.
func (g *Gate) Shared() Files { return Files{gate: g, kind: sharedReader} }

// grant describes a reader's access to one experiment.
type grant struct {
	view       fsm.View
	experiment *fsm.Experiment
	// privileged is set for the owner and for administrators, who may read every file.
	privileged   bool
	derives      bool // the reader is Gate.Shared
	names        credential.Mask
	output       credential.Mask
	text, binary credential.Mask
	lost         []*fsm.Secret // see Masks
}

func (f Files) grant(experiment uint64) (*grant, error) {
	v := f.gate.view()
	e := v.Experiment(experiment)
	if e == nil {
		return nil, fmt.Errorf("experiment %d: %w", experiment, fs.ErrNotExist)
	}
	owner := f.kind != sharedReader && f.user == e.User
	g := &grant{view: v, experiment: e, privileged: owner || f.admin, derives: f.kind == sharedReader}
	if owner && f.kind == jobReader {
		return g, nil
	}
	if !g.privileged && !f.readsProject(v, e) {
		return nil, message.Err("api.run_private", "experiment", e.ID, "user", e.User).Because(ErrDenied)
	}
	m, err := f.gate.masks.Of(v, e)
	g.lost = m.lost
	switch {
	case owner:
		g.output = m.Credentials
	case f.admin:
		g.output = m.All
	case f.kind == sharedReader: // a secret lost in a restore must not hide the curves
		g.names = m.Credentials
		g.output = m.Credentials
		g.text = m.Credentials
		g.binary = m.Credentials
	case err != nil:
		return nil, err
	default:
		g.names = m.Credentials
		g.output = m.All
		g.text = m.All
		g.binary = m.Credentials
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

// Check returns an error if a file would be denied by name. The file need not exist.
func (f Files) Check(experiment uint64, name string) error {
	g, err := f.grant(experiment)
	if err != nil {
		return err
	}
	return g.check(name)
}

func (g *grant) check(name string) error {
	if !fs.ValidPath(name) { // the rules below compare names
		return fmt.Errorf("read %q: %w", name, fs.ErrNotExist)
	}
	if g.privileged {
		return nil
	}
	for _, o := range g.origins(name) {
		if isOutput(o.name) && g.view.Spec(o.experiment).Interactive {
			return message.Err("api.transcript_private", "experiment", o.experiment.ID, "user", o.experiment.User).Because(ErrDenied)
		}
		if !g.derives && g.withholds(o) {
			return errWithheld(o.experiment)
		}
		if runs.IsBackup(o.name) {
			return message.Err("api.backup_private", "user", o.experiment.User).Because(ErrDenied)
		}
		// While a run is open, its copy of the code includes git data and the file list, which may
		// reveal such files.
		if credential.IsFile(o.name) || strings.HasPrefix(o.name, codeDir+".git/") || strings.HasPrefix(o.name, codeDir+api.CodeOwnFiles) {
			return g.holdsCredentials(name)
		}
	}
	// The manifest has the names of all inputs, and is compressed, so they cannot be masked.
	if !g.derives && strings.HasPrefix(name, runs.InputsFile) {
		return g.holdsCredentials(name)
	}
	if name != runs.Output && g.names.Contains([]byte(name)) {
		return g.holdsCredentials(name)
	}
	return nil
}

func isOutput(name string) bool { return name == runs.Output || name == runs.OutputTimes }

func (g *grant) holdsCredentials(name string) error {
	return message.Err("api.file_private", "file", message.Clip(g.names.Text(name), 100), "user", g.experiment.User).Because(ErrDenied)
}

// codeDir is the directory that contains a run's shipped code.
const codeDir = "code/"

// previousDir holds the older versions of missing files, which are as private as those files.
const previousDir = runs.Records + "/previous/"

// origin is a name that a file has, or had before --file copied it.
type origin struct {
	experiment *fsm.Experiment
	name       string
}

// placesOf returns where --file may have put a copy named name, given a file of the run. A run with
// shipped code may start in any subdirectory of it.
func placesOf(name, file string) []string {
	places := []string{name}
	for dir := path.Dir(file); strings.HasPrefix(dir+"/", codeDir); dir = path.Dir(dir) {
		places = append(places, dir+"/"+name)
	}
	return places
}

// maxOrigins bounds the search through copies of copies.
const maxOrigins = 64

// origins returns a file's own name and its names in earlier runs, because a copy is as private as
// its source.
func (g *grant) origins(name string) []origin {
	all := []origin{{g.experiment, name}}
	for i := 0; i < len(all) && len(all) < maxOrigins; i++ {
		if current, ok := strings.CutPrefix(all[i].name, previousDir); ok {
			all = append(all, origin{all[i].experiment, current})
			continue
		}
		s := g.view.Spec(all[i].experiment)
		if source := g.view.Experiment(s.Like); source != nil {
			all = append(all, origin{source, all[i].name})
		}
		if last := g.view.Continued(all[i].experiment); last != nil && !isOutput(all[i].name) {
			all = append(all, origin{g.view.Experiment(last.Experiment), all[i].name})
		}
		for _, f := range s.Files {
			for _, place := range placesOf(f.Name, all[i].name) {
				rest, ok := strings.CutPrefix(all[i].name, place)
				if !ok || (rest != "" && rest[0] != '/') {
					continue
				}
				if source := g.view.Experiment(f.Experiment); source != nil {
					all = append(all, origin{source, path.Join(f.Path, rest)})
				}
			}
		}
	}
	return all
}
