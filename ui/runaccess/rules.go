package runaccess

import (
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// codeDir is the directory that contains a run's shipped code.
const codeDir = "code/"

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
	// The manifest has the names of all inputs, and is compressed, so they cannot be masked.
	isManifest := g.kind != sharedReader && strings.HasPrefix(name, runs.InputsFile)
	if isManifest || (name != runs.Output && g.binary.Contains([]byte(name))) {
		return g.holdsCredentials(name)
	}
	for _, o := range g.origins(name) {
		if err := g.checkOrigin(name, o); err != nil {
			return err
		}
	}
	return nil
}

func (g *grant) checkOrigin(name string, o origin) error {
	e := o.experiment
	switch {
	case isOutput(o.name) && g.view.Spec(e).Interactive:
		return message.Err("api.transcript_private", "experiment", e.ID, "user", e.User).Because(ErrDenied)
	case runs.IsBackup(o.name):
		return message.Err("api.backup_private", "user", e.User).Because(ErrDenied)
	// While a run is open, its copy of the code includes git data and the file list, which may
	// reveal such files.
	case credential.IsFile(o.name), strings.HasPrefix(o.name, codeDir+".git/"), strings.HasPrefix(o.name, codeDir+api.CodeOwnFiles):
		return g.holdsCredentials(name)
	case g.kind == sharedReader:
		return nil
	case g.withholds(o):
		return errWithheld(e)
	case isOutput(o.name):
		return nil
	}
	// An import closes these by their names, so an export need not list them.
	if isBytecode := path.Ext(o.name) == ".pyc"; isBytecode || runs.InDataset(o.name) {
		switch {
		case g.kind == projectReader:
			return nil
		case isBytecode: // it has the keys of the sources, which cannot be masked there
			return g.holdsCredentials(name)
		case !g.readsDatasetOf(o):
			return message.Err("api.dataset_writes_private", "file", message.Clip(name, 100)).Because(ErrDenied)
		}
	}
	s, err := g.gate.shipped.ofRun(g.view, e)
	if err != nil {
		return err
	}
	// A shipped file that the run has changed may still have its content. A checkpoint does not,
	// and often replaces one that a training in a terminal has left.
	inCode, below := strings.CutPrefix(o.name, codeDir)
	_, isShipped := s.files[inCode]
	if (below && isShipped && !saves.IsCheckpoint(o.name)) || s.sources[path.Base(o.name)] {
		return g.checkCode(e)
	}
	return nil
}

// checkFile is check for a file that exists, and may turn out to be an input or a copy of one.
func (g *grant) checkFile(f runs.File) error {
	err := g.check(f.Path)
	if err == nil && f.LooksSupplied() && !g.privileged && g.kind != sharedReader {
		return g.checkCode(g.experiment)
	}
	return err
}

// checkCode returns an error unless the reader may read the code and the inputs of a run.
func (g *grant) checkCode(e *fsm.Experiment) (err error) {
	if err, known := g.codeOf[e.Batch]; known {
		return err
	}
	defer func() { g.codeOf[e.Batch] = err }()
	if g.kind == projectReader || withheld(g.view, e, g.lost).Code { // an import shares no code
		return errWithheld(e)
	}
	if err := g.CheckCode(e); err != nil {
		return err
	}
	s, err := g.gate.shipped.ofRun(g.view, e)
	if err != nil || s.files == nil || s.owner == e.User {
		return err
	}
	batches := g.view.BatchesOfCode(g.view.Spec(e).Code)
	if author := authorOf(s.owner, batches); !readsSnapshot(g.view, g.user, author, batches) {
		return errCodePrivate(g.view, e, author)
	}
	return nil
}

// readsDatasetOf reports whether the reader may use the dataset in which a run has written a file.
// The directory has the dataset's name, which several datasets may share.
func (g *grant) readsDatasetOf(o origin) bool {
	_, rest, _ := strings.Cut(o.name, "/")
	dir, _, _ := strings.Cut(rest, "/")
	found := false
	for _, in := range g.view.Spec(o.experiment).Inputs {
		if in.Kind == fsm.TreeDataset && (dir == "" || dir == in.Dataset.Name || dir == runs.LongLayerName(in)) {
			if !g.view.ReadsDataset(g.user, in, o.experiment.CreatedAt) {
				return false
			}
			found = true
		}
	}
	return found
}

// Class returns a text that is the same for all readers who see the same files of a run.
func (f Files) Class(experiment uint64) string {
	g, err := f.grant(experiment)
	if err != nil || g.privileged {
		return fmt.Sprint(err)
	}
	reads := []bool{g.checkCode(g.experiment) == nil}
	for _, in := range g.view.Spec(g.experiment).Inputs {
		reads = append(reads, g.view.ReadsDataset(f.user, in, g.experiment.CreatedAt))
	}
	s := g.view.Spec(g.experiment)
	if hasCopies := len(s.Files) > 0 || s.Like != 0 || g.view.Continued(g.experiment) != nil; hasCopies {
		return fmt.Sprint(reads, f.user) // the rules of other runs apply too
	}
	return fmt.Sprint(reads)
}

func isOutput(name string) bool { return name == runs.Output || name == runs.OutputTimes }

func (g *grant) holdsCredentials(name string) error {
	return message.Err("api.file_private", "file", message.Clip(g.binary.Text(name), 100), "user", g.experiment.User).Because(ErrDenied)
}

func errRunPrivate(e *fsm.Experiment) error {
	return message.Err("api.run_private", "experiment", e.ID, "user", e.User).Because(ErrDenied)
}
