package export

import (
	"archive/tar"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// run writes the directory of one run.
type run struct {
	*Handler
	out     *tar.Writer
	control *http.ResponseController
	r       *http.Request
	v       fsm.View
	e       *fsm.Experiment
	dir     string
	files   runaccess.Files
	// sharesCode is set if the code was exported, and has no secret.
	sharesCode bool
	// missing describes what could not be read. Only err, the first error of writing, ends the
	// export.
	missing []string
	err     error
}

// writeRun writes a run's record first, so that a reader knows what follows.
func (s *Handler) writeRun(out *tar.Writer, control *http.ResponseController, r *http.Request, id uint64) error {
	v := s.View(r)
	caller := s.CallerNow(r)
	e, err := handler.Readable(v, id)
	if err != nil || !s.StillSignedIn(r) {
		return errors.Join(err, handler.ErrSignedOut)
	}
	x := &run{
		Handler: s, out: out, control: control, r: r, v: v, e: e, dir: path.Join(dirName(e.Project), api.ExportKey(e)),
		files: s.Gate.ForUser(caller.User, handler.IsAdmin(s.Cluster.State().View(), caller)),
	}
	presenter := present.New(v)
	record := x.record(presenter)
	submitted := presenter.Spec(e)
	x.writeJSON(api.ExportRecord, record)
	x.writeCommand(submitted, record.Variables)
	if v.Spec(e).Script != "" && record.Script == "" {
		x.noteAs(api.ExportWithheld, api.ExportScript)
	} else if record.Script != "" {
		x.writeText(api.ExportScript, record.Script)
	}
	if submitted.Code != "" && x.wants("code") {
		x.writeCode(submitted.Code)
	}
	if last := v.Attempt(e.Token); last != nil && !last.FilesDeleted && x.wants("metrics") {
		x.writeMetrics(last)
		x.writeFile(api.ExportPackages, runs.Of(last), runs.Packages, 0o600)
	}
	for a := range v.Lineage(id) {
		for _, p := range record.Parts {
			if p.Attempt == a.Number && !a.FilesDeleted {
				x.writePart(p, runs.OfRank(a, p.Rank))
				// Other readers have the trainings' results and curves in the record and the
				// metrics.
				isNeeded := len(a.Logs) > 0 || (e.Results != nil && len(e.Results.Trainings) > 0)
				if isNeeded && p.Rank == 0 && x.files.Check(id, runs.ProcessesFile) == nil {
					x.writeFile(path.Join(p.Dir, api.ExportProcesses), runs.Of(a), runs.ProcessesFile, 0o600)
				}
			}
		}
	}
	if len(x.missing) > 0 {
		x.writeText(api.ExportProblems, strings.Join(x.missing, "\n")+"\n")
	}
	if x.wants("files") { // a client that omits the files expects no directory
		x.write(&tar.Header{Typeflag: tar.TypeDir, Mode: 0o700}, strings.NewReader(""))
	}
	return x.err
}

func (x *run) wants(part string) bool { return !slices.Contains(x.r.URL.Query()["omit"], part) }

func (x *run) record(presenter *present.Presenter) api.ExportedRun {
	record := api.ExportedRun{
		Format: api.ExportFormat, Key: api.ExportKey(x.e), ExportedAt: x.Cluster.Now().UTC(),
		Run: presenter.Detail(x.e), Script: presenter.Spec(x.e).Script, Parts: []api.ExportedPart{},
	}
	record.Run.Checkpoints = []api.Checkpoint{} // their paths are not masked, and the files follow
	// Everyone may read what an import has received, but only readers of the code its variables.
	record.Variables = presenter.Variables(x.e)
	record.Run.Received = record.Run.Received[len(record.Variables):]
	record.Run.Metrics = record.Run.OwnMetrics()
	if x.e.Results != nil {
		record.Results = new(*x.e.Results)
		record.Results.Tail = record.Run.Tail
	}
	if p := x.v.Project(x.e.Project); p != nil {
		record.Project = api.ExportedProject{Metric: p.Metric, Goal: p.Goal, Notes: p.Notes, Rules: p.Rules, Private: p.Private, Readers: p.Readers}
		if own, has := p.Own[x.e.User]; has {
			record.Project.Own = &own
		}
	}
	last := 0
	for a := range x.v.Lineage(x.e.ID) {
		for rank, p := range a.Parts() {
			if p.StartedAt.IsZero() {
				continue
			}
			part := api.ExportedPart{Attempt: a.Number, Rank: rank, Dir: fmt.Sprintf("attempts/%d-rank%d", a.Number, rank)}
			if rank == 0 {
				part.Dir = fmt.Sprintf("attempts/%d", a.Number)
				last = len(record.Parts)
			}
			record.Parts = append(record.Parts, part)
		}
	}
	if len(record.Parts) > 0 {
		record.Parts[last].Dir = "."
	}
	return record
}

// writeCommand writes the config and the command with the values of this run of a sweep.
func (x *run) writeCommand(s *fsm.Spec, variables map[string]string) {
	config, err := present.Config(s, x.e.Ordinal, s.Device.Kind == fsm.DeviceCPU)
	x.note(api.ExportConfig, err)
	if config != "" {
		x.writeText(api.ExportConfig, config)
	}
	text := fmt.Sprintf("# The command of experiment %d. Secrets are masked.\n", x.e.ID)
	if len(s.Env) > 0 {
		text += fmt.Sprintf("# It also had the variables %q.\n", slices.Sorted(maps.Keys(s.Env)))
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		text += "export " + cmdline.ShellWord(name+"="+variables[name]) + "\n"
	}
	up := "" // from where the command starts to the config
	if s.Code != "" {
		start := path.Join(api.ExportCode, x.Code.Origin(x.r.Context(), s).Start)
		up = path.Clean(strings.Repeat("../", 1+strings.Count(start, "/")))
		text += "cd " + cmdline.QuoteWords([]string{start}) + " || exit\n"
	}
	argv, err := spec.Argv(s, x.e.Ordinal, up)
	x.note(api.ExportCommand, err)
	if s.NeedsKit() {
		argv = []string{"python", "main.py", "--config", path.Join(up, api.ExportConfig), "--fast"}
	}
	x.writeText(api.ExportCommand, text+cmdline.QuoteWords(argv)+"\n")
}

func (x *run) writeCode(digest string) {
	var snapshot *api.CodeSnapshot
	var changed []string
	code, err := x.Code.Readable(x.r, digest)
	if err == nil {
		snapshot, changed, err = code.Describe(x.r.Context())
	}
	if err != nil {
		if x.e.FilesDeleted == nil { // large code is deleted with the files
			x.note(api.ExportCode, err)
		}
		return
	}
	for _, name := range changed {
		x.note(path.Join(api.ExportCode, name), runaccess.ErrDenied)
	}
	x.sharesCode = code.SharesCode(x.r.Context(), x.e)
	x.writeJSON(api.ExportCodeList, snapshot)
	for _, f := range snapshot.Files {
		h := &tar.Header{Name: path.Join(api.ExportCode, f.Path), Size: f.Size}
		if f.Executable {
			h.Mode = 0o700
		}
		if f.Link != "" {
			h.Typeflag = tar.TypeSymlink
			h.Linkname = f.Link
			if !codepath.LeadsOut(f.Path, f.Link) {
				x.write(h, strings.NewReader(""))
			}
			continue
		}
		content, err := code.Open(x.r.Context(), f)
		x.note(h.Name, err)
		if err == nil {
			x.write(h, content)
			_ = content.Close() // only read
		}
	}
}

// writeMetrics writes every value of the series of all attempts from which the last one resumed.
func (x *run) writeMetrics(last *fsm.Attempt) {
	q := curves.MetricsRequest{Attempt: last, From: math.Inf(-1), To: math.Inf(1), Points: curves.MaxPoints}
	all, err := curves.Joined(x.r.Context(), x.Charts, q)
	for i := 0; i < len(all.Series) && err == nil; i++ {
		s := &all.Series[i]
		if s.Min == nil { // not downsampled
			continue
		}
		for s.Steps, s.Values = nil, nil; uint64(len(s.Steps)) < s.Count; {
			var page curves.Curves
			q.Keys = []string{s.Key}
			q.Offset = new(int64(len(s.Steps)))
			if page, err = curves.Joined(x.r.Context(), x.Charts, q); err != nil || len(page.Series) != 1 || len(page.Series[0].Steps) == 0 {
				break
			}
			s.Steps, s.Values = append(s.Steps, page.Series[0].Steps...), append(s.Values, page.Series[0].Values...)
		}
	}
	x.note(api.ExportMetrics, err)
	if err == nil && len(all.Series) > 0 {
		var text strings.Builder
		_ = api.Metrics{Series: all.Series}.WriteCSV(&text) // a Builder cannot fail
		x.writeText(api.ExportMetrics, text.String())
	}
}

func (x *run) writeFile(name string, ref runs.Ref, file string, mode fs.FileMode) {
	f, err := x.files.Open(x.r.Context(), ref, file)
	if isOfPython := file == runs.Packages || file == runs.ProcessesFile; isOfPython && errors.Is(err, fs.ErrNotExist) {
		return
	}
	x.note(name, err)
	if err == nil {
		x.write(&tar.Header{Name: name, Size: f.Size, ModTime: f.Modified, Mode: int64(mode)}, f)
		_ = f.Close() // only read
	}
}

func (x *run) writeJSON(name string, v any) {
	text, err := json.MarshalIndent(v, "", "  ")
	x.err = cmp.Or(x.err, err)
	x.writeText(name, string(text)+"\n")
}

func (x *run) writeText(name, text string) {
	x.write(&tar.Header{Name: name, Size: int64(len(text))}, strings.NewReader(text))
}

func (x *run) write(h *tar.Header, content io.Reader) {
	h.Name = x.dir + "/" + h.Name
	h.Mode = cmp.Or(h.Mode, 0o600)
	if h.ModTime.IsZero() {
		h.ModTime = x.e.EndedAt
	}
	if x.err == nil {
		x.err = x.out.WriteHeader(h)
	}
	if x.err == nil {
		_, x.err = io.CopyN(x.out, content, h.Size)
	}
}

// note records why something is missing, unless err is nil.
func (x *run) note(name string, err error) {
	if err == nil {
		return
	}
	reason := api.ExportUnavailable
	no, refused := errors.AsType[*api.Error](err)
	switch {
	case errors.Is(err, runaccess.ErrDenied), refused && no.Status == http.StatusForbidden:
		reason = api.ExportWithheld
	case errors.Is(err, runs.ErrLost), errors.Is(err, fs.ErrNotExist), refused && no.Status == http.StatusNotFound:
		reason = api.ExportLost
	}
	x.noteAs(reason, name)
}

func (x *run) noteAs(reason, name string) {
	x.missing = append(x.missing, fmt.Sprintf("%s: %q", reason, name))
}
