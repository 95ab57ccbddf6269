package output

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/media"
)

// Limits of a file listing request.
const (
	defaultFiles = 1000
	MaxFiles     = 10_000
)

// Files serves the files of runs: downloads, media, tables and sandboxed HTML.
type Files struct {
	access
	originOf   OriginOf
	listings   listings
	thumbnails media.Thumbnails
	tickets    tickets
	longTables sync.Mutex
}

// OriginOf returns the origin of a run's shipped code.
type OriginOf func(context.Context, *fsm.Spec) pathref.Origin

// NewFiles returns a Files that reads through gate.
func NewFiles(base *handler.Base, gate *runaccess.Gate, originOf OriginOf) *Files {
	return &Files{access: access{base, gate}, originOf: originOf}
}

// attemptQuery identifies the attempt that a request refers to.
type attemptQuery struct {
	presenter *present.Presenter
	e         *fsm.Experiment
	number    int          // requested attempt; 0 for the newest
	attempt   *fsm.Attempt // nil before the first attempt
	rank      int
}

func parseAttemptQuery(v fsm.View, r *http.Request) (attemptQuery, error) {
	q := attemptQuery{presenter: present.New(v)}
	var err error
	if q.e, err = handler.ExperimentOf(q.presenter.View, r); err != nil {
		return q, err
	}
	if q.number, err = handler.BoundedInt(r.URL.Query(), "attempt", 0, 0, 1<<31-1); err != nil {
		return q, err
	}
	q.attempt = attemptOf(q.presenter.View, q.e, q.number)
	if q.attempt == nil && q.number > 0 {
		return q, noAttempt(q.e, q.number)
	}
	return q, nil
}

// parseFilesQuery is like parseAttemptQuery, but also selects one machine of a gang by rank.
func (s *Files) parseFilesQuery(r *http.Request) (attemptQuery, error) {
	q, err := parseAttemptQuery(s.View(r), r)
	if err == nil && q.attempt != nil {
		q.rank, err = handler.BoundedInt(r.URL.Query(), "rank", 0, 0, len(q.attempt.Parts())-1)
	}
	return q, err
}

func (q attemptQuery) run() runs.Ref { return runs.OfRank(q.attempt, q.rank) }

// onRank returns the same request for another machine of the attempt.
func (q attemptQuery) onRank(rank int) attemptQuery {
	q.rank = rank
	return q
}

// node returns the machine that has the requested run directory.
func (q attemptQuery) node() (id, name string) {
	id = q.run().Node
	return id, q.presenter.NodeName(id)
}

// isMember reports whether the machine of the requested run is still in the cluster.
func (q attemptQuery) isMember() bool {
	n := q.presenter.View.Node(q.run().Node)
	return n != nil && !n.Removed
}

// missingNote introduces a list of missing files.
func (q attemptQuery) missingNote(lost bool) message.Message {
	id, name := q.node()
	if lost && q.isMember() {
		return message.New("api.missing_on_disk", "node", name)
	}
	if lost {
		return message.New("api.missing_lost", "node", cmp.Or(name, id))
	}
	return message.New("api.missing_unreachable", "node", cmp.Or(name, id))
}

// List lists the files of an attempt.
func (s *Files) List(w http.ResponseWriter, r *http.Request) error {
	q, err := s.parseFilesQuery(r)
	if err != nil {
		return err
	}
	limit, err := handler.BoundedInt(r.URL.Query(), "limit", defaultFiles, 1, MaxFiles)
	if err != nil {
		return err
	}
	cursor := r.URL.Query().Get("cursor")
	_, after := splitCursor(cursor)
	if _, err := base64.RawURLEncoding.DecodeString(after); err != nil {
		return present.BadCursor()
	}
	out := api.RunFiles{Files: []api.RunFile{}}
	if q.attempt == nil {
		out.Note = out.Codes.Say("note", message.New("api.not_started", "experiment", q.e.ID))
		return handler.Answer(w, http.StatusOK, out)
	}
	for a := range s.View(r).Attempts(q.e.ID) {
		known, guessed := q.presenter.Outside(a)
		out.Outside = append(out.Outside, known...)
		out.OutsideGuessed = append(out.OutsideGuessed, guessed...)
	}
	out.Outside = slices.Compact(slices.Sorted(slices.Values(out.Outside)))
	out.OutsideGuessed = slices.Compact(slices.Sorted(slices.Values(out.OutsideGuessed)))
	id, name := q.node()
	page, err := listResultsFirst(r.Context(), s.files(r.Context()), q.run(), cursor, limit)
	switch {
	case Refusal(err) != nil:
		return Refusal(err)
	case errors.Is(err, fs.ErrNotExist) && q.attempt.Open():
		out.Note = out.Codes.Say("note", message.New("api.attempt_about_to_start", "attempt", q.attempt.Number, "node", name))
		return handler.Answer(w, http.StatusOK, out)
	case errors.Is(err, fs.ErrNotExist) && q.attempt.FilesDeleted:
		out.Note = out.Codes.Say("note", deleted(s.Cluster.State().View(), q.attempt))
		return handler.Answer(w, http.StatusOK, out)
	case errors.Is(err, fs.ErrNotExist):
		return api.NewError(http.StatusNotFound, message.New("api.files_not_found", "attempt", q.attempt.Number, "experiment", q.e.ID), message.New("api.ran_on", "node", name))
	case err != nil:
		return s.NotNow(r, err, message.New("api.files_unavailable", "node", name))
	}
	if cursor == "" {
		if out.Copies, err = s.files(r.Context()).Copies(r.Context(), q.run()); err != nil {
			return s.NotNow(r, err, message.New("api.files_unavailable", "node", name))
		}
		if page.Source == id { // the response counts only other machines
			out.Copies = max(0, out.Copies-1)
		}
	}
	out.Conditions = runaccess.Outdated(q.presenter.View, q.run(), page)
	out.Ranks = len(q.attempt.Gang)
	out.Environments = page.Environments
	out.Next = page.Next
	out.Passed = page.Omitted
	out.Source = cmp.Or(q.presenter.NodeName(page.Source), page.Source)
	isEmpty := len(page.Files)+len(page.Missing) == 0 && cursor == ""
	isFromCopy := page.Source != "" && page.Source != id
	if isEmpty && isFromCopy && q.isMember() {
		out.Note = out.Codes.Say("note", message.New("api.files_not_copied", "node", name))
	}
	published := q.presenter.View.Checkpoints(q.e.ID)
	describe := func(f runs.File, link string) api.RunFile {
		return api.RunFile{
			Path: f.Path, Size: f.Size, ModifiedAt: f.Modified, Attempt: q.attempt.Number, Kind: kindOf(f.Path, published), View: media.KindOf(f.Path), Node: name, NodeID: id,
			Link: link, Input: f.Input, Auxiliary: isAuxiliary(f),
		}
	}
	for _, f := range page.Files {
		out.Files = append(out.Files, describe(f, ""))
	}
	for _, f := range page.Missing {
		out.Missing = append(out.Missing, describe(f, ""))
	}
	if len(out.Missing) > 0 {
		out.Lost = page.Lost
		out.MissingNote = out.Codes.Say("missing_note", q.missingNote(page.Lost))
	}
	out.Symlinks = page.Symlinks
	out.DirLinks = map[string]string{}
	for _, link := range page.Links {
		if link.Dir {
			out.DirLinks[link.Path] = link.Target
		} else {
			out.Files = append(out.Files, describe(link.File, link.Target))
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}

// deleted returns the message that an attempt's files were deleted.
func deleted(v fsm.View, a *fsm.Attempt) message.Message {
	e := *v.Experiment(a.Experiment)
	if e.Token != a.Token {
		e.FilesDeleted = nil // it describes the newest attempts
	}
	return present.FilesDeleted(&e)
}

// kindOf guesses the purpose of a file.
func kindOf(file string, published []*fsm.Checkpoint) string {
	for _, k := range published {
		if subpath.Within(file, k.Path) {
			return "checkpoint"
		}
	}
	base := path.Base(file)
	switch ext := path.Ext(base); {
	case strings.HasPrefix(file, "checkpoints/"), saves.IsCheckpoint(file):
		return "checkpoint"
	case ext == ".csv", base == "metrics.jsonl", strings.HasPrefix(base, "events.out.tfevents"):
		return "metrics"
	case file == "config.yaml":
		return "config"
	case ext == ".log", ext == ".out", ext == ".err":
		return "log"
	}
	return "other"
}

// Get serves one file, always as a download and never for display, because runs can write anything,
// including HTML with scripts.
func (s *Files) Get(w http.ResponseWriter, r *http.Request) error {
	q, err := s.parseFilesQuery(r)
	if err != nil {
		return err
	}
	name, err := filePath(r)
	if err != nil {
		return err
	}
	if q.attempt == nil {
		return api.NewError(http.StatusNotFound, message.New("api.not_started", "experiment", q.e.ID))
	}
	err = s.send(w, r, q, name)
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Status == http.StatusNotFound {
		for _, other := range s.originOf(r.Context(), q.presenter.View.Spec(q.e)).Spellings(name) {
			if other != name && s.send(w, r, q, other) == nil {
				return nil
			}
		}
	}
	return err
}

func (s *Files) send(w http.ResponseWriter, r *http.Request, q attemptQuery, name string) error {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	if r.URL.Query().Has("sha256") {
		return s.fileSum(w, r, q, name)
	}
	f, err := s.openFile(r.Context(), q.run(), name)
	if err != nil {
		return s.fileError(r, q, name, err)
	}
	defer f.Close()
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": path.Base(name)}))
	h.Set("Content-Security-Policy", "sandbox; default-src 'none'; frame-ancestors 'none'")
	h.Set("Cache-Control", "private, no-cache")
	h.Set("ETag", `"`+f.Version+`"`)
	h.Set("X-Cvlab-Attempt", strconv.Itoa(q.attempt.Number))
	http.ServeContent(&handler.DeadlineWriter{ResponseWriter: w, Control: control}, r, "", f.Modified, f)
	return nil
}

// filePath returns the file name in the request. It rejects names that different programs would
// interpret differently.
func filePath(r *http.Request) (string, error) {
	name := handler.PathValue(r, "path")
	if len(name) > api.MaxFilePath || strings.ContainsRune(name, 0) || !fs.ValidPath(strings.ReplaceAll(name, `\`, "/")) {
		return "", api.NewError(http.StatusBadRequest, message.New("api.path_invalid", "file", message.Clip(name, 100)), message.New("api.files_endpoint"))
	}
	return name, nil
}

func (s *Files) fileError(r *http.Request, q attemptQuery, file string, err error) error {
	if refusal := Refusal(err); refusal != nil {
		return refusal
	}
	if q.attempt.Deleted.Has(file) {
		return present.CheckpointDeleted(q.e.ID, file)
	}
	_, node := q.node()
	file = message.Clip(file, 100)
	switch {
	case errors.Is(err, fs.ErrNotExist) && q.attempt.FilesDeleted:
		return api.NewError(http.StatusNotFound, deleted(s.Cluster.State().View(), q.attempt))
	case errors.Is(err, fs.ErrNotExist):
		return api.NewError(http.StatusNotFound, message.New("api.file_not_found", "attempt", q.attempt.Number, "experiment", q.e.ID, "file", file),
			message.New("api.list_files", "experiment", q.e.ID))
	case errors.Is(err, runs.ErrNotRegular):
		return api.NewError(http.StatusConflict, message.New("api.file_unreadable", "file", file, "reason", runs.ErrNotRegular))
	case errors.Is(err, runs.ErrChanged):
		return api.NewError(http.StatusConflict, message.New("api.file_unreadable", "file", file, "reason", runs.ErrChanged), message.New("api.read_again"))
	}
	return s.NotNow(r, err, message.New("api.file_unavailable", "node", node))
}

func (s *Files) fileSum(w http.ResponseWriter, r *http.Request, q attemptQuery, file string) error {
	from, err := handler.BoundedInt(r.URL.Query(), "from", 0, 0, 1<<62)
	if err != nil {
		return err
	}
	size, err := handler.BoundedInt(r.URL.Query(), "sha256", 0, 0, api.MaxSum)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), handler.Timeout)
	defer cancel()
	sum, err := s.sum(ctx, q.run(), file, runs.Part{From: int64(from), Most: size})
	if err != nil {
		return s.fileError(r, q, file, err)
	}
	return handler.Answer(w, http.StatusOK, api.FileSum{From: int64(from), Size: int64(size), SHA256: hex.EncodeToString(sum)})
}

func noAttempt(e *fsm.Experiment, number int) *api.Error {
	return api.NewError(http.StatusNotFound, message.New("api.attempt_not_found", "experiment", e.ID, "attempt", number), message.New("api.attempts_made", "attempts", e.Attempts))
}

// followPause is how long a stream waits before it polls again for data that does not exist yet.
const followPause = time.Second

// attemptOf returns the attempt with the given number, or the newest for 0. It returns nil if there
// is none.
func attemptOf(view fsm.View, e *fsm.Experiment, number int) *fsm.Attempt {
	if number == 0 || number == e.Attempts {
		return view.Attempt(e.Token)
	}
	return view.Numbered(e.ID, number)
}

// partOf returns the part of an attempt that runs on the machine with the given rank.
func partOf(a *fsm.Attempt, rank int) *fsm.Attempt {
	if a == nil {
		return nil
	}
	return a.ByRank(rank)
}
