package results

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// A record is what a run used of one part, such as its packages.
type record struct {
	// id is the fingerprint, as in api.Setup.
	id      string
	entries []fsm.Param
	// guessed is set if the run may have used other packages.
	guessed bool
	// err is errNotRecorded, or the reason why the part could not be read.
	err error
}

var errNotRecorded = errors.New("not recorded")

// A part is one of the things by which runs are compared.
type part struct {
	kind string
	// source names the immutable files that read needs, so that runs can share a record. It is nil,
	// or returns "", if the replicated state is enough.
	source func(*present.Presenter, *fsm.Experiment) string
	read   func(context.Context, *present.Presenter, *fsm.Experiment) record
}

// setupParts returns the parts of api.Setup.
func (s *Handlers) setupParts() []part {
	return []part{
		{api.PartCode, codeSource, s.readCode}, {api.PartPackages, packageSource, s.readPackages},
		{api.PartData, nil, readData}, {api.PartImage, nil, readImage},
	}
}

func fingerprint(v any) string {
	text, _ := json.Marshal(v) // callers pass only encodable values
	return fmt.Sprintf("%.6x", sha256.Sum256(text))
}

// recordOf returns a record with the entries that have a value, sorted by key.
func recordOf(values map[string]string) (r record) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if values[key] != "" {
			value, _ := json.Marshal(values[key]) // encoding a string cannot fail
			r.entries = append(r.entries, fsm.Param{Key: key, Value: value})
		}
	}
	r.id = fingerprint(r.entries)
	return r
}

// scriptOf returns the fingerprint of a submitted script without its secrets, or "".
func scriptOf(p *present.Presenter, e *fsm.Experiment) string {
	if p.View.Spec(e).Script == "" {
		return ""
	}
	return fingerprint(spec.Hidden(p.View.Spec(e), e.Batch).Script) // also for those who may not read it
}

func codeSource(p *present.Presenter, e *fsm.Experiment) string {
	if digest := p.View.Spec(e).Code; digest != "" {
		return "code " + digest + scriptOf(p, e)
	}
	return ""
}

// readCode identifies code by the content of its files. The digest of a snapshot would not do,
// because it also covers the commit and the directory from which it was taken.
func (s *Handlers) readCode(ctx context.Context, p *present.Presenter, e *fsm.Experiment) record {
	values := map[string]string{"script": scriptOf(p, e)}
	git := ""
	if digest := p.View.Spec(e).Code; digest != "" {
		code, err := s.Code.Store.Snapshot(ctx, digest)
		if err != nil {
			return record{err: err}
		}
		own := func(f api.CodeFile) bool { return strings.HasPrefix(f.Path, api.CodeOwnFiles) }
		values["files"] = fingerprint(slices.DeleteFunc(slices.Clone(code.Files), own))
		git = describeCommit(code)
	} else if a := p.View.Attempt(e.Token); a != nil {
		values["cvlab-kit"] = a.KitCode
	}
	content := recordOf(values)
	if len(content.entries) == 0 {
		return record{err: errNotRecorded}
	}
	values["commit"] = git
	return record{id: content.id, entries: recordOf(values).entries}
}

// readCommit returns a record whose ID is the commit of a run's code snapshot.
func (s *Handlers) readCommit(ctx context.Context, p *present.Presenter, e *fsm.Experiment) record {
	ctx, cancel := context.WithTimeout(ctx, setupTime)
	defer cancel()
	code, err := s.Code.Store.Snapshot(ctx, p.View.Spec(e).Code)
	if err != nil {
		return record{err: err}
	}
	return record{id: code.Commit}
}

// describeCommit returns a text such as "4f2c81d-dirty (main)", or "" without a repository.
func describeCommit(code *api.CodeSnapshot) string {
	text := fmt.Sprintf("%.7s", code.Commit)
	if text != "" && code.Changed > 0 {
		text += "-dirty"
	}
	if text != "" && code.Branch != "" {
		text += " (" + code.Branch + ")"
	}
	return text
}

// snapshotsOf returns the digests of the environment snapshots that a run certainly uses, or "".
func snapshotsOf(v fsm.View, e *fsm.Experiment) (digests string) {
	for _, in := range v.Spec(e).Inputs {
		if in.Kind == fsm.TreeEnvironment && !in.Optional {
			digests += in.Tree
		}
	}
	return digests
}

// hasFiles reports whether a run has started, and so written its package list, and still has it.
func hasFiles(v fsm.View, e *fsm.Experiment) bool {
	a := v.Attempt(e.Token)
	return a != nil && !a.StartedAt.IsZero() && !a.FilesDeleted
}

func packageSource(p *present.Presenter, e *fsm.Experiment) string {
	if digests := snapshotsOf(p.View, e); digests != "" {
		return "environment " + digests
	}
	if hasFiles(p.View, e) {
		return "attempt " + e.Token.String()
	}
	return ""
}

// maxPackageList limits the bytes read of a package list. A large environment needs about 30 kB.
const maxPackageList = 1 << 20

// readPackages reads the package list of a run's newest attempt.
func (s *Handlers) readPackages(ctx context.Context, p *present.Presenter, e *fsm.Experiment) record {
	if !hasFiles(p.View, e) {
		return record{err: errNotRecorded}
	}
	caller := handler.CallerIn(ctx)
	files := s.Code.Gate.ForUser(caller.User, handler.IsAdmin(s.Cluster.State().View(), caller))
	f, err := files.Open(ctx, runs.Of(p.View.Attempt(e.Token)), runs.Packages)
	if errors.Is(err, fs.ErrNotExist) {
		return record{err: errNotRecorded}
	} else if err != nil {
		return record{err: err}
	}
	text, err := io.ReadAll(io.LimitReader(f, maxPackageList))
	if err := errors.Join(err, f.Close()); err != nil {
		return record{err: err}
	}
	versions := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, version, found := strings.Cut(strings.TrimSpace(line), "==")
		if rest, conda := strings.CutPrefix(strings.TrimSpace(line), "# conda: "); conda {
			name, version, found = strings.Cut("conda:"+rest, "=")
		}
		name = strings.ToLower(name)
		if found && !strings.HasPrefix(name, "#") {
			// Stacked environments can each have a version.
			versions[name] = strings.TrimPrefix(versions[name]+", "+version, ", ")
		}
	}
	r := recordOf(versions)
	r.guessed = strings.Contains(string(text), runs.PackagesGuessed)
	return r
}

// readData returns a run's datasets, its unregistered directories and its files of earlier runs.
func readData(_ context.Context, p *present.Presenter, e *fsm.Experiment) record {
	return dataOf(p.View.Spec(e), p.View.Spec(e).Files)
}

func dataOf(asked *fsm.Spec, files []fsm.EarlierFile) record {
	values := map[string]string{}
	for _, in := range asked.Inputs {
		if in.Kind == fsm.TreeDataset && !in.IsCopy() {
			// A dataset that was removed and added again reuses its version numbers.
			name := strings.TrimSuffix(in.Dataset.String()+"/"+in.Sub, "/")
			values[name] = fmt.Sprintf("v%d (%.8s)", in.Version, in.Tree)
		}
	}
	for _, dir := range asked.LocalData {
		values[dir] = "local"
	}
	for _, f := range files {
		values[f.Name] = fmt.Sprintf("%d:%s", f.Experiment, f.Path)
	}
	return recordOf(values)
}

func readImage(_ context.Context, p *present.Presenter, e *fsm.Experiment) record {
	return recordOf(map[string]string{"name": p.View.Spec(e).Image})
}

// parametersOf returns the part for the values that runs received. Which defaults it has depends on
// the whole list.
func parametersOf(p *present.Presenter, list []*fsm.Experiment) part {
	settings, errs := make([][]fsm.Param, len(list)), make([]error, len(list))
	for i, e := range list {
		settings[i], errs[i] = present.Settings(p.Spec(e), e.Ordinal)
	}
	p.Actual(list, settings)
	byKey := func(a, b fsm.Param) int { return strings.Compare(a.Key, b.Key) }
	return part{kind: api.PartParameters, read: func(_ context.Context, _ *present.Presenter, e *fsm.Experiment) record {
		i := slices.Index(list, e)
		return record{id: fingerprint(slices.SortedStableFunc(slices.Values(settings[i]), byKey)), entries: settings[i], err: errs[i]}
	}}
}
