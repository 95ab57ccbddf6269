package importer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// exportedRun is a run's directory in an export, with its record.
type exportedRun struct {
	api.ExportedRun
	dir string
	// attempts holds its files as they were, for a cluster that still knows the run.
	attempts []pastPart
	// sharesCode is set if the code has no secret, and unlisted if some files have no manifest.
	sharesCode, unlisted bool
}

const (
	// maxExportDepth allows one directory above that of a whole export.
	maxExportDepth = 3
	// maxRecord limits run.json, code.json and config.yaml.
	maxRecord = 64 << 20
	// otherParts is the directory for the files of attempts and ranks that have none of their own.
	// It is hidden, so that their metrics are not taken for the run's.
	otherParts = ".attempts"
)

// exportTree finds the runs of an export.
type exportTree struct {
	root     *os.Root
	project  string
	runs     []*pastRun
	problems []string
}

// findExports returns the exported runs below root, oldest first. A non-empty project replaces the
// runs' own.
func findExports(ctx context.Context, root *os.Root, project string) ([]*pastRun, []string) {
	t := &exportTree{root: root, project: project}
	t.find(ctx, ".", maxExportDepth)
	slices.SortStableFunc(t.runs, func(a, b *pastRun) int {
		// Keys have the date and ID of the submission, even if the run was imported before.
		x, y := strings.Split(a.export.Key, "-"), strings.Split(b.export.Key, "-")
		return cmp.Or(cmp.Compare(x[1], y[1]), len(x[0])-len(y[0]), cmp.Compare(x[0], y[0]))
	})
	return t.runs, t.problems
}

var exportKey = regexp.MustCompile(`^[0-9]+-[0-9]{8}-[0-9a-f]{6}$`)

func (t *exportTree) find(ctx context.Context, dir string, depth int) {
	name := path.Join(dir, api.ExportRecord)
	text, err := readRecord(t.root, name)
	// Other programs write a run.json, too.
	if exportKey.MatchString(path.Base(dir)) || bytes.Contains(text, []byte(`"cvlab_export"`)) {
		if err == nil {
			err = t.add(dir, text)
		}
		if errors.Is(err, fs.ErrNotExist) {
			err = errors.New("the export of this run was interrupted; repeat it")
		}
		if err != nil {
			t.problems = append(t.problems, fmt.Sprintf("%s: %v", name, err))
		}
		return
	}
	entries, _ := readDir(t.root, dir) // the other formats report what cannot be read
	for _, e := range entries {
		if e.IsDir() && depth > 0 && !strings.HasPrefix(e.Name(), ".") && ctx.Err() == nil {
			t.find(ctx, path.Join(dir, e.Name()), depth-1)
		}
	}
}

// add adds the run in dir, whose record is text.
func (t *exportTree) add(dir string, text []byte) error {
	x := &exportedRun{dir: dir}
	if err := decodeRecord(text, &x.ExportedRun); err != nil {
		return err
	}
	e := &x.Run
	r := &pastRun{
		name: dir, origin: api.ExportOrigin + x.Key, project: cmp.Or(t.project, e.Project), export: x,
		parts: []pastPart{{attempt: 1}}, class: e.Class, message: e.Message,
	}
	switch {
	case x.Format > api.ExportFormat:
		return errors.New("it was exported by a newer cvlab; upgrade this cluster")
	case !exportKey.MatchString(x.Key) || e.StartedAt == nil || e.EndedAt == nil || e.Project == "" || len(e.Attempts) == 0:
		return errors.New("the record is incomplete; export the run again")
	case e.Status == fsm.Cancelled:
		r.class = fsm.ClassCancelled
	case e.Class.Infrastructure(): // it would count against this machine
		r.class = fsm.ClassUserError
	}
	r.started = *e.StartedAt
	r.ended = *e.EndedAt
	if r.ended.Before(r.started) { // by the clocks of different machines
		r.started = r.ended
	}
	config, err := readRecord(t.root, path.Join(dir, api.ExportConfig))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r.config = string(config)
	r.spec = func() fsm.Spec { return x.spec(r.project, r.config) }
	for _, p := range x.Parts {
		if !fs.ValidPath(p.Dir) {
			return fmt.Errorf("the directory %q is not inside the run's; export the run again", p.Dir)
		}
		t.addPart(r, p)
	}
	t.runs = append(t.runs, r)
	return nil
}

// addPart adds the files of a part twice: to its own attempt, and to the single attempt of a new
// experiment, whose log is that of all attempts.
func (t *exportTree) addPart(r *pastRun, p api.ExportedPart) {
	x := r.export
	dir := path.Join(r.export.dir, p.Dir)
	if len(x.attempts) == 0 || x.attempts[len(x.attempts)-1].attempt != p.Attempt {
		x.attempts = append(x.attempts, pastPart{attempt: p.Attempt})
	}
	own := &x.attempts[len(x.attempts)-1]
	merged := &r.parts[0]
	aside := path.Join(otherParts, strings.TrimPrefix(p.Dir, "attempts/"))
	manifest := t.readManifest(dir)
	describe := func(from, to string) pastFile {
		entry, listed := manifest[runs.EscapePath(strings.TrimPrefix(from, dir+"/"))]
		if !listed {
			entry.Shared = manifest["."].Shared
		}
		return pastFile{from, to, entry}
	}
	x.sharesCode = x.sharesCode || describe(api.ExportCode, "").Shared
	addFile := func(from, name string) {
		x.unlisted = x.unlisted || manifest == nil
		ownName, mergedName := name, name
		if p.Rank > 0 {
			ownName = path.Join(aside, name)
		}
		if p.Dir != "." {
			mergedName = path.Join(aside, name)
		}
		own.files, merged.files = append(own.files, describe(from, ownName)), append(merged.files, describe(from, mergedName))
	}
	for key, entry := range manifest {
		if name, ok := strings.CutPrefix(runs.UnescapePath(key), api.ExportFiles+"/"); ok && entry.Link != "" {
			addFile(runs.UnescapePath(key), name)
		}
	}
	addFound := func(from, name string, info fs.FileInfo) {
		switch f := describe(from, name); {
		case f.Link != "": // the link, or a copy in its place
		case !info.Mode().IsRegular():
			t.problems = append(t.problems, from+": not a regular file; links, pipes and devices are skipped")
		case f.Mode != 0 || !strings.HasPrefix(info.Name(), api.PartialPrefix):
			addFile(from, name)
			r.size += info.Size()
		}
	}
	t.walk(path.Join(dir, api.ExportFiles), "", addFound)
	t.walk(path.Join(dir, "previous"), ".previous", addFound)
	processes := describe(path.Join(dir, api.ExportProcesses), runs.ProcessesFile)
	if _, err := t.root.Lstat(processes.from); err == nil && p.Rank == 0 {
		own.files = append(own.files, processes)
		if len(x.attempts) == 1 && p.Dir == "." { // its offsets are wrong for the log of several attempts
			merged.files = append(merged.files, processes)
		}
	}
	for name, record := range map[string]string{api.ExportLog: runs.Output, api.ExportPackages: runs.Packages} {
		f := describe(path.Join(dir, name), path.Base(record))
		if manifest == nil && name == api.ExportLog { // every export has masked it, except for variables
			f.Shared = len(x.Run.Spec.Env) == 0
		}
		switch info, err := t.root.Lstat(f.from); {
		case err != nil:
		case p.Rank > 0:
			addFile(f.from, name)
		default:
			own.records = append(own.records, f)
			merged.records = append(merged.records, f)
			r.size += info.Size()
		}
	}
}

// readManifest returns the manifest of the part in dir, or nil.
func (t *exportTree) readManifest(dir string) (m api.Manifest) {
	name := path.Join(dir, api.ExportManifest)
	text, err := readRecord(t.root, name)
	if err == nil {
		err = decodeRecord(text, &m)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.problems = append(t.problems, fmt.Sprintf("%s: %v", name, err))
	}
	return m
}

// walk calls add for each file below dir. fs.WalkDir would refuse names that are not UTF-8.
func (t *exportTree) walk(dir, to string, add func(from, to string, info fs.FileInfo)) {
	entries, err := readDir(t.root, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.problems = append(t.problems, err.Error())
	}
	for _, e := range entries {
		from := path.Join(dir, e.Name())
		switch info, err := t.root.Lstat(from); {
		case err != nil:
			t.problems = append(t.problems, err.Error())
		case info.IsDir():
			t.walk(from, path.Join(to, e.Name()), add)
		default:
			add(from, path.Join(to, e.Name()), info)
		}
	}
}

// spec returns the submission of a new experiment. Datasets and private variables are not part of
// an export.
func (x *exportedRun) spec(project, config string) fsm.Spec {
	was := x.Run.Spec
	s := fsm.Spec{
		Config: config, Command: was.Command, Shell: was.Shell, Script: x.Script, Name: x.Run.Name, Project: project, Epochs: was.Epochs,
		Device: fsm.Device{Kind: fsm.DeviceAuto, Count: was.GPUs}, Launcher: was.Launcher, OnContactLoss: was.OnContactLoss, Environment: was.Environment, Image: was.Image,
	}
	s.Interactive = slices.ContainsFunc(was.Options, func(p fsm.Param) bool { return p.Key == "interactive" })
	if len(x.Variables) > 0 {
		s.Exported = x.Variables
		s.Terminal = &fsm.Terminal{Variables: slices.Sorted(maps.Keys(x.Variables))}
	}
	if was.GPUs == 0 {
		s.Device.Kind = fsm.DeviceCPU
	}
	if _, err := spec.Render(&s, 0, spec.Handed{}); err != nil {
		s.Config = "" // its text is among the files
	}
	return s
}

func readDir(root *os.Root, dir string) ([]fs.DirEntry, error) {
	f, err := root.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	entries, err := f.ReadDir(-1)
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return cmp.Compare(a.Name(), b.Name()) })
	return entries, err
}

func readRecord(root *os.Root, name string) ([]byte, error) {
	f, info, err := openRegular(root, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info.Size() > maxRecord {
		return nil, fmt.Errorf("%s is larger than %d MiB; export the run again", name, maxRecord>>20)
	}
	// An editor may have added a byte order mark, or saved it as UTF-16.
	return io.ReadAll(transform.NewReader(f, unicode.BOMOverride(transform.Nop)))
}

// decodeRecord is json.Unmarshal with the line of a syntax error.
func decodeRecord(text []byte, v any) error {
	err := json.Unmarshal(text, v)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		err = fmt.Errorf("line %d: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
	}
	if err != nil {
		return fmt.Errorf("%w; correct it, or export the run again", err)
	}
	return nil
}
