package importer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

const (
	// maxWandbDepth is how deep run directories are searched. Hydra's are at depth 5.
	maxWandbDepth = 8
	// maxWandbEntries limits that search, which may meet a dataset.
	maxWandbEntries = 2_000_000
	// maxWandbFiles limits the files of one run.
	maxWandbFiles = 100_000
	// maxWandbConfig is the size in bytes up to which a config is stored in the cluster state.
	maxWandbConfig = 1 << 20
	// wandbQuiet is how long an unfinished run must be unchanged to count as ended.
	wandbQuiet = 10 * time.Minute
)

// wandbTree finds and reads W&B's run directories.
type wandbTree struct {
	root    *os.Root
	project string // replaces the runs' own, unless it is empty
	now     time.Time

	files    []string // the .wandb file of each run directory
	entries  int
	problems []string
}

// wandbPart is one run directory. An online run has one for each time it was started.
type wandbPart struct {
	*formats.WandbRun
	file     string
	modified time.Time
}

func (w *wandbTree) problem(name string, why any) {
	w.problems = append(w.problems, fmt.Sprintf("%s: %v", name, why))
}

// find collects the .wandb files in dir and up to depth levels below it. It follows no symlinks,
// so latest-run is not found twice.
func (w *wandbTree) find(ctx context.Context, dir string, depth int) {
	if ctx.Err() != nil || w.entries > maxWandbEntries {
		return
	}
	entries, err := fs.ReadDir(w.root.FS(), dir)
	if err != nil {
		w.problem(dir, err)
		return
	}
	w.entries += len(entries)
	if w.entries > maxWandbEntries {
		w.problem(dir, "too many files to search from here on; import each wandb directory separately")
	}
	for _, e := range entries {
		if e.Type().IsRegular() && strings.HasPrefix(e.Name(), "run-") && path.Ext(e.Name()) == ".wandb" {
			w.files = append(w.files, path.Join(dir, e.Name()))
			return
		}
	}
	if strings.HasPrefix(strings.TrimPrefix(path.Base(dir), "offline-"), "run-2") {
		w.problem(dir, "it has no .wandb file; copy the whole run directory")
	}
	for _, e := range entries {
		if e.IsDir() && depth > 0 && (e.Name()[0] != '.' || e.Name() == ".wandb") {
			w.find(ctx, path.Join(dir, e.Name()), depth-1)
		}
	}
}

// runs reads the directories that find has collected, and returns their runs, oldest first.
func (w *wandbTree) runs(ctx context.Context) (runs []*pastRun, problems []string, err error) {
	var groups [][]wandbPart
	online := map[[2]string]int{} // index in groups, by project and ID
	for _, file := range w.files {
		part, err := w.read(ctx, file)
		if ctx.Err() != nil {
			return nil, nil, context.Cause(ctx)
		}
		if err != nil {
			w.problem(file, err)
			continue
		}
		if key := [2]string{part.Project, part.ID}; strings.HasPrefix(path.Base(path.Dir(file)), "run-") {
			if i, resumed := online[key]; resumed {
				groups[i] = append(groups[i], part)
				continue
			}
			online[key] = len(groups)
		}
		groups = append(groups, []wandbPart{part})
	}
	for _, parts := range groups {
		slices.SortStableFunc(parts, func(a, b wandbPart) int { return a.Started.Compare(b.Started) })
		parts = slices.CompactFunc(parts, func(a, b wandbPart) bool { return a.Started.Equal(b.Started) }) // copies
		last := parts[len(parts)-1]
		// A copy of an old run has a new modification time.
		if !last.Exited && w.now.Sub(last.modified) < wandbQuiet && w.now.Sub(last.Ended) < 24*time.Hour {
			w.problem(last.file, "it has no exit state and was written recently; import it again when the run has finished, or in 10 minutes")
			continue
		}
		runs = append(runs, w.run(parts))
	}
	slices.SortStableFunc(runs, func(a, b *pastRun) int { return a.started.Compare(b.started) })
	return runs, w.problems, nil
}

func (w *wandbTree) read(ctx context.Context, file string) (wandbPart, error) {
	f, info, err := openRegular(w.root, file)
	if err != nil {
		return wandbPart{}, err
	}
	defer f.Close()
	run, err := formats.ReadWandbRun(ctx, f)
	if err != nil {
		return wandbPart{}, err
	}
	if run.ID == "" && run.Ended.IsZero() {
		return wandbPart{}, errors.New("it has no records: the run has just started, or was killed before W&B wrote any")
	}
	run.ID = cmp.Or(run.ID, strings.TrimSuffix(strings.TrimPrefix(path.Base(file), "run-"), ".wandb"))
	if run.Started.IsZero() {
		run.Started = cmp.Or(run.Ended, info.ModTime())
	}
	if run.Ended.Before(run.Started) {
		run.Ended = run.Started
	}
	return wandbPart{run, file, info.ModTime()}, nil
}

func (w *wandbTree) run(parts []wandbPart) *pastRun {
	last := parts[len(parts)-1]
	// A run that has continued since its import gets another origin, so that its end is not lost.
	origin := sha256.Sum256(fmt.Appendf(nil, "%q %d %d %t", last.ID, last.Started.Unix(), last.Ended.Unix(), last.Exited))
	r := &pastRun{
		name: path.Dir(last.file), origin: fmt.Sprintf("wandb:%x", origin[:16]),
		project: cmp.Or(w.project, validName(last.Project), "default"), started: parts[0].Started, ended: last.Ended,
		parts: []pastPart{{attempt: 1}},
	}
	if r.name == "." {
		r.name = last.file
	}
	r.class, r.message = wandbOutcome(last.WandbRun)
	name := cmp.Or(validName(last.ID), "wandb")
	var settings []formats.WandbSetting
	for _, p := range parts {
		name = cmp.Or(validName(p.Name), name)
		settings = append(settings, p.Config...)
		dir := path.Dir(p.file)
		to := path.Join("wandb", path.Base(dir))
		if dir == "." {
			to = "wandb/imported-run"
		}
		w.take(r, p, dir, to)
		if p.Damaged {
			w.problem(p.file, "parts of it are damaged; the rest is imported")
		}
	}
	var err error
	if r.config, err = wandbConfig(settings); err != nil {
		w.problem(last.file, fmt.Errorf("the run is imported without its config: %w", err))
	}
	r.spec = func() fsm.Spec { return wandbSpec(r, name) }
	return r
}

// wandbOutcome returns how a run ended. W&B records Ctrl-C as exit code 255.
func wandbOutcome(run *formats.WandbRun) (fsm.Class, string) {
	switch {
	case !run.Exited:
		return fsm.ClassUserError, "W&B recorded no exit state: the run was killed, or its file is truncated"
	case run.ExitCode == 255:
		return fsm.ClassCancelled, "interrupted"
	case run.ExitCode != 0:
		return fsm.ClassUserError, fmt.Sprintf("exited with code %d", run.ExitCode)
	}
	return fsm.ClassCompleted, ""
}

// take adds the files of a run directory to r, except for W&B's debug logs and temporary files.
func (w *wandbTree) take(r *pastRun, p wandbPart, dir, to string) {
	add := func(name string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		switch {
		case err != nil:
			if !errors.Is(err, fs.ErrNotExist) {
				w.problem(name, err)
			}
		case info.IsDir():
		case !info.Mode().IsRegular():
			w.problem(name, "not a regular file; links, pipes and devices are skipped")
		case r.count() >= maxWandbFiles:
			w.problem(name, fmt.Sprintf("the run has more than %d files; this file and the remaining ones are skipped", maxWandbFiles))
			return fs.SkipAll
		default:
			r.parts[0].files = append(r.parts[0].files, pastFile{from: name, to: path.Join(to, strings.TrimPrefix(name, dir+"/"))})
			r.size += info.Size()
		}
		return nil
	}
	for _, top := range []string{p.file, path.Join(dir, "files")} {
		_ = fs.WalkDir(w.root.FS(), top, add) // add reports all errors
	}
}

// validName makes text a valid name of a project or experiment, or returns "".
func validName(text string) string {
	text = strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, "\ufffd"), unicode.IsControl), " ")
	text = strings.TrimSpace(strings.ToValidUTF8(text[:min(len(text), spec.MaxName)], ""))
	if text == "." || text == ".." {
		return ""
	}
	return text
}

// wandbConfig returns the final config as YAML.
func wandbConfig(settings []formats.WandbSetting) (string, error) {
	if len(settings) == 0 {
		return "", nil
	}
	config := map[string]any{}
	for _, s := range settings {
		into := config
		for _, key := range s.Key[:len(s.Key)-1] {
			below, ok := into[key].(map[string]any)
			if !ok {
				below = map[string]any{}
				into[key] = below
			}
			into = below
		}
		into[s.Key[len(s.Key)-1]] = withIntegers(s.Value)
	}
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(config), encoder.Close()); err != nil {
		return "", fmt.Errorf("write it as YAML: %w", err)
	}
	return text.String(), nil
}

// withIntegers converts whole numbers to integers, which YAML would otherwise show as 1e+06.
func withIntegers(v any) any {
	switch v := v.(type) {
	case float64:
		if v == math.Trunc(v) && math.Abs(v) <= 1<<53 {
			return int64(v)
		}
	case []any:
		for i := range v {
			v[i] = withIntegers(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = withIntegers(v[key])
		}
	}
	return v
}

// wandbSpec returns the submission of a run. Lists in its config are data, not a sweep. A config
// that cvlab cannot read remains among the run's files.
func wandbSpec(r *pastRun, name string) fsm.Spec {
	s := fsm.Spec{Project: r.project, Name: name, Device: fsm.Device{Kind: fsm.DeviceAuto, Count: 1}, Launcher: "none", OnContactLoss: "freeze"}
	for _, s.Config = range []string{r.config, r.config + "cvlab: {sweep: false}\n"} {
		if len(s.Config) > maxWandbConfig {
			break
		}
		if _, err := spec.Render(&s, 0, spec.Handed{}); err == nil {
			return s
		}
	}
	s.Config = ""
	return s
}
