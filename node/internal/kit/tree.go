// Package kit inspects cvlab-kit: whether it starts on this machine, which components it offers,
// and which runs its logs directory contains.
package kit

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Run is one run as cvlab-kit leaves it in its logs/: PROJECT/STEM.csv with STEM_config.yaml, checkpoints and a directory STEM.
type Run struct {
	Project, Stem      string
	dir                string // of its files, below the tree's root
	Config             string
	Files              []string // below the root
	Size               int64
	StartedAt, EndedAt time.Time
	Epochs, last       int // 0 where the config or the CSV says nothing
	Class              fsm.Class
	Message            string
}

// Name is how people find the run in the tree.
func (r *Run) Name() string { return path.Join(r.dir, r.Stem) }

// Origin is the same for the same run wherever its tree was copied to, and another one for a later run of the same name with
// another config.
func (r *Run) Origin() string {
	sum := sha256.Sum256([]byte(r.Project + "\x00" + r.Stem + "\x00" + r.Config))
	return "cvlab-kit:" + hex.EncodeToString(sum[:16])
}

// Tree is what was found in a tree; problems has a sentence for each file that was left out.
type Tree struct {
	Root     *os.Root
	Runs     []*Run
	Problems []string
}

const (
	// stillWritten is how fresh the curves of an unfinished run are while it may go on.
	stillWritten = 10 * time.Minute
	// sharedSize is up to which size a file that belongs to no single run, such as a split of the data, goes to each.
	sharedSize = 1 << 20
	// maxKitConfig is the size of a config that is stored as a fact.
	maxKitConfig = 1 << 20
	notFollowed  = "not a regular file; links, pipes and devices are skipped"
	// maxKitFiles bounds the files of one run.
	maxKitFiles = 20_000
)

// ReadTree looks through a directory as cvlab-kit's own indexer does: a run is a CSV with a header that begins with step.
func ReadTree(root *os.Root, now time.Time) (*Tree, error) {
	t := &Tree{Root: root}
	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil {
		return nil, fmt.Errorf("read the import directory: %w", err)
	}
	top := t.project(".", "", now)
	for _, e := range entries {
		if e.IsDir() && top[e.Name()] == nil {
			t.project(e.Name(), e.Name(), now)
		}
	}
	return t, nil
}

func (t *Tree) problem(name, why string) { t.Problems = append(t.Problems, name+": "+why) }

// project takes the runs of one directory, and gives them by their stems; nil for those that were left out.
func (t *Tree) project(dir, project string, now time.Time) map[string]*Run {
	entries, err := fs.ReadDir(t.Root.FS(), dir)
	if err != nil {
		t.problem(dir, "cannot be read: "+err.Error())
		return nil
	}
	files, stems := map[string]bool{}, map[string]*Run{}
	for _, e := range entries {
		files[e.Name()] = e.Type().IsRegular()
	}
	var runs []*Run
	for _, e := range entries {
		stem, is := strings.CutSuffix(e.Name(), ".csv")
		switch {
		case !is || e.IsDir():
			continue
		case !e.Type().IsRegular():
			t.problem(path.Join(dir, e.Name()), notFollowed)
			continue
		}
		r := &Run{dir: dir, Stem: stem, Project: project}
		if err := t.read(r, files, now); err != nil {
			t.problem(path.Join(dir, e.Name()), err.Error())
			stems[stem] = nil
			continue
		}
		stems[stem] = r
		runs = append(runs, r)
	}
	for _, e := range entries {
		owner, owned := ownerOf(stems, e.Name())
		switch {
		case !owned:
			t.share(dir, e, runs)
		case owner != nil:
			t.take(owner, path.Join(dir, e.Name()), e)
		}
	}
	t.Runs = append(t.Runs, runs...)
	return stems
}

// configSuffixes follow the stem in the names that cvlab-kit's indexer takes for the config of a run.
func configSuffixes() []string { return []string{"_config.yaml", ".config.yaml", "_config.yml"} }

// read fills in what a run's CSV and config tell.
func (t *Tree) read(r *Run, files map[string]bool, now time.Time) error {
	curves := path.Join(r.dir, r.Stem+".csv")
	info, err := t.Root.Lstat(curves)
	if err != nil {
		return fmt.Errorf("cannot be read: %w", err)
	}
	r.StartedAt, r.EndedAt = info.ModTime(), info.ModTime()
	if r.last, err = t.lastStep(curves); err != nil {
		return err
	}
	status := ""
	for _, suffix := range configSuffixes() {
		if !files[r.Stem+suffix] {
			continue
		}
		name := path.Join(r.dir, r.Stem+suffix)
		if status, err = t.readConfig(r, name); err != nil {
			t.problem(name, err.Error())
		}
		break
	}
	if r.Project == "" {
		r.Project = "default"
	}
	if !isName(r.Project) || !isName(r.Stem) {
		return fmt.Errorf("%q in project %q is not a valid name; rename it", r.Stem, r.Project)
	}
	r.judge(status)
	if r.Class != fsm.ClassCompleted && status == "" && now.Sub(r.EndedAt) < stillWritten {
		return fmt.Errorf("modified %s ago and at step %d of %d; import it again when the run has finished", now.Sub(r.EndedAt).Round(time.Second), r.last, r.Epochs)
	}
	return nil
}

// isName says whether a project or an experiment may be called so: what fsm/spec takes from a config.
func isName(s string) bool {
	return s != "" && s != "." && s != ".." && len(s) <= spec.MaxName && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// judge says how a run ended, as cvlab-kit's indexer does: by a status in its config, or by its last epoch.
func (r *Run) judge(status string) {
	r.Class = fsm.ClassCompleted
	switch {
	case status == "failed" || status == "crashed":
		r.Class, r.Message = fsm.ClassUserError, "marked as failed in its config"
	case status == "cancelled" || status == "terminated":
		r.Class, r.Message = fsm.ClassCancelled, "marked as stopped in its config"
	case status == "completed":
	case r.last == 0:
		r.Class, r.Message = fsm.ClassUserError, "stopped before logging any metrics"
	case r.last < r.Epochs:
		r.Class, r.Message = fsm.ClassUserError, fmt.Sprintf("stopped after epoch %d of %d", r.last, r.Epochs)
	}
}

// readConfig takes what cvlab needs of a config. Tags of Python are no hindrance, since only texts and numbers are read.
func (t *Tree) readConfig(r *Run, name string) (status string, err error) {
	info, err := t.Root.Lstat(name)
	if err != nil {
		return "", fmt.Errorf("cannot be read: %w", err)
	}
	if info.Size() > maxKitConfig {
		return "", errors.New("larger than 1 MiB; the run is imported without it")
	}
	text, err := t.Root.ReadFile(name)
	if err != nil {
		return "", fmt.Errorf("cannot be read: %w", err)
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil || len(doc.Content) != 1 || doc.Content[0].Kind != yaml.MappingNode {
		return "", errors.New("not a YAML mapping; the run is imported without it")
	}
	r.Config = string(text)
	if info.ModTime().Before(r.StartedAt) {
		r.StartedAt = info.ModTime() // it is written when training begins
	}
	keys := doc.Content[0].Content
	for i := 0; i+1 < len(keys); i += 2 {
		value := keys[i+1].Value
		switch keys[i].Value {
		case "project":
			if r.Project == "" && keys[i+1].Kind == yaml.ScalarNode {
				r.Project = value
			}
		case "epochs", "num_epochs", "max_epochs":
			if n, err := strconv.Atoi(value); err == nil && n > 0 {
				r.Epochs = n
			}
		case "status":
			status = value
		}
	}
	return status, nil
}

// lastStep reads the header and the last row of a CSV.
func (t *Tree) lastStep(name string) (int, error) {
	f, err := t.Root.Open(name)
	if err != nil {
		return 0, fmt.Errorf("cannot be read: %w", err)
	}
	defer f.Close()
	head := make([]byte, 4096)
	n, err := io.ReadFull(f, head)
	if n == 0 {
		return 0, nil // cvlab-kit had nothing to write yet
	}
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return 0, fmt.Errorf("cannot be read: %w", err)
	}
	if !bytes.HasPrefix(head[:n], []byte("step,")) {
		return 0, errors.New("not a metrics table: the header does not start with step")
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return 0, fmt.Errorf("cannot be read: %w", err)
	}
	tail := make([]byte, min(size, 64<<10))
	if _, err := f.ReadAt(tail, size-int64(len(tail))); err != nil && !errors.Is(err, io.EOF) {
		return 0, fmt.Errorf("cannot be read: %w", err)
	}
	lines := bytes.Split(bytes.TrimSpace(tail), []byte("\n"))
	first, _, _ := strings.Cut(string(lines[len(lines)-1]), ",")
	step, err := strconv.ParseFloat(first, 64)
	if err != nil || step < 0 || step > 1e15 {
		return 0, nil // only the header, or half a row
	}
	return int(step), nil
}

// checkpointOf matches the names under which a run's checkpoint lies beside its curves.
var checkpointOf = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(.+?)(?:_checkpoint|_model)?\.(?:pt|pth)$`) })

// ownerOf finds the run to which a file or directory beside its curves belongs by its name.
func ownerOf(stems map[string]*Run, name string) (r *Run, owned bool) {
	if r, owned = stems[name]; owned { // a directory
		return r, true
	}
	for _, suffix := range append(configSuffixes(), ".csv") {
		if stem, is := strings.CutSuffix(name, suffix); is {
			if r, owned = stems[stem]; owned {
				return r, true
			}
		}
	}
	if m := checkpointOf().FindStringSubmatch(name); m != nil {
		r, owned = stems[m[1]]
	}
	return r, owned
}

// share gives what no run owns by its name to all runs that it may belong to.
func (t *Tree) share(dir string, e fs.DirEntry, runs []*Run) {
	name := path.Join(dir, e.Name())
	switch {
	case e.IsDir() && dir == ".", strings.HasSuffix(e.Name(), ".csv"):
		return // a project, or told already
	case e.IsDir() && len(runs) != 1:
		t.problem(name, "does not belong to any run in its directory")
		return
	case len(runs) == 0:
		t.problem(name, "no run CSV found in its directory")
		return
	case len(runs) > 1:
		if info, err := e.Info(); err != nil || info.Size() > sharedSize {
			t.problem(name, "cannot determine which run in its directory it belongs to")
			return
		}
	}
	for _, r := range runs {
		t.take(r, name, e)
	}
}

// take adds a file, or all files of a directory, to a run. Links, pipes and devices are told and left alone.
func (t *Tree) take(r *Run, name string, e fs.DirEntry) {
	if e.IsDir() {
		entries, err := fs.ReadDir(t.Root.FS(), name)
		if err != nil {
			t.problem(name, "cannot be read: "+err.Error())
			return
		}
		for _, below := range entries {
			t.take(r, path.Join(name, below.Name()), below)
		}
		return
	}
	info, err := t.Root.Lstat(name)
	switch {
	case err != nil:
		t.problem(name, "cannot be read: "+err.Error())
	case !info.Mode().IsRegular():
		t.problem(name, notFollowed)
	case len(r.Files) == maxKitFiles:
		t.problem(name, fmt.Sprintf("%s has more than %d files; this file and the remaining ones are skipped", r.Name(), maxKitFiles))
	case len(r.Files) < maxKitFiles:
		r.Files = append(r.Files, name)
		r.Size += info.Size()
	}
}

// Spec is the submission that would run it again, as far as its config is one.
func (r *Run) Spec() fsm.Spec {
	s := fsm.Spec{Config: r.Config, Project: r.Project, Name: r.Stem, Epochs: r.Epochs, Device: fsm.Device{Kind: fsm.DeviceAuto, Count: 1}, Launcher: "none", OnContactLoss: "freeze"}
	if _, err := spec.Render(&s, 0, spec.Handed{}); err != nil {
		s.Config = "" // its text is among the files
	}
	return s
}
