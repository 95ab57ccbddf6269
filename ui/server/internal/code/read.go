package code

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/output"
)

func (s *Service) files(r *http.Request) runaccess.Files {
	caller := handler.CallerOf(r)
	return s.Gate.ForUser(caller.User, handler.IsAdmin(s.Cluster.State().View(), caller))
}

// Readable returns a snapshot as the caller may read it.
func (s *Service) Readable(r *http.Request, digest string) (*runaccess.Code, error) {
	c, err := s.files(r).Code(r.Context(), digest)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, api.NewError(http.StatusNotFound, message.New("api.code_not_found", "digest", message.Clip(digest, 64)), message.New("api.code_ship_it"))
	}
	return c, cmp.Or(output.Refusal(err), err)
}

// CheckRun returns an error if the caller may not read what a run has shipped: its script, its
// standard input and, if withCode is set, its code.
func (s *Service) CheckRun(r *http.Request, e *fsm.Experiment, withCode bool) error {
	of := s.View(r).Spec(e)
	needsCode := withCode && of.Code != ""
	if !needsCode && of.Script == "" && of.Stdin == "" {
		return nil
	}
	return output.Refusal(s.files(r).CheckCode(e))
}

// Get responds with the list of a snapshot's files.
func (s *Service) Get(w http.ResponseWriter, r *http.Request) error {
	c, err := s.Readable(r, mux.Vars(r)["digest"])
	if err != nil {
		return err
	}
	snapshot, _, err := c.Describe(r.Context())
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, snapshot)
}

// GetFile serves one file of a snapshot, always as a download.
func (s *Service) GetFile(w http.ResponseWriter, r *http.Request) error {
	digest := mux.Vars(r)["digest"]
	name := handler.PathValue(r, "path")
	c, err := s.Readable(r, digest)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(c.Snapshot.Files, func(f api.CodeFile) bool { return f.Path == name && f.Link == "" })
	// Git's data is not among the files, and is not masked.
	if i < 0 || strings.HasPrefix(name, api.CodeOwnFiles) {
		return api.NewError(http.StatusNotFound, message.New("api.code_file_not_found", "file", message.Clip(name, 100), "digest", digest))
	}
	content, err := c.Open(r.Context(), c.Snapshot.Files[i])
	if err != nil {
		return err
	}
	defer content.Close()
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": path.Base(name)}))
	h.Set("Content-Length", strconv.FormatInt(c.Snapshot.Files[i].Size, 10))
	// The client notices a short body.
	_, _ = io.Copy(&handler.DeadlineWriter{ResponseWriter: w, Control: http.NewResponseController(w)}, content)
	return nil
}

// Admit sets the code of a submission, which may be "" for none, if the caller may read it. It
// warns about the files that the run will not get as they were shipped.
func (s *Service) Admit(r *http.Request, made *fsm.Spec, digest string) ([]api.Problem, error) {
	made.Code = digest
	made.BorrowedCode = false
	if digest == "" {
		return nil, nil
	}
	c, err := s.Readable(r, digest)
	if err != nil {
		return nil, err
	}
	made.BorrowedCode = c.Borrowed
	_, changed, err := c.Describe(r.Context())
	if err != nil || len(changed) == 0 {
		return nil, err
	}
	return []api.Problem{api.NewProblem("", message.New("api.code_private", "files", changed))}, nil
}
