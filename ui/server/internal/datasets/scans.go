package datasets

import (
	"cmp"
	"net/http"
	"path"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// ScanOrder asks a machine to read a directory for a user and to commit the result.
type ScanOrder struct {
	User  string `json:"user"`
	Admin bool   `json:"admin,omitempty"`
	// Key is the request's idempotency key.
	Key  string `json:"key"`
	Path string `json:"path"`
	// Dataset names the user's dataset. If it is empty, Path is an environment to snapshot.
	Dataset string `json:"dataset,omitempty"`
	// Update is set if the dataset exists. Lab and Projects share a new one.
	Update   bool     `json:"update,omitempty"`
	Lab      bool     `json:"lab,omitempty"`
	Projects []string `json:"projects,omitempty"`
}

// ScanQuery asks for a scan on behalf of its user or an administrator.
type ScanQuery struct {
	// ID consists of the machine's ID, a period, and a part that the machine chooses.
	ID     string `json:"id"`
	User   string `json:"user"`
	Admin  bool   `json:"admin,omitempty"`
	Cancel bool   `json:"cancel,omitempty"`
}

// maxPath is the maximum length of a directory's path in bytes, as in Linux.
const maxPath = 4095

// Add starts to register a directory as a dataset.
func (s *Handlers) Add(w http.ResponseWriter, r *http.Request, q api.DatasetRequest) error {
	q.Name = norm.NFC.String(q.Name)
	if !fsm.ValidDatasetName(q.Name) {
		return api.NewError(http.StatusUnprocessableEntity, message.New("state.dataset_name_invalid", "most", fsm.MaxDatasetName))
	}
	caller := handler.CallerOf(r)
	v := s.View(r)
	if caller.Experiment != 0 && (q.Lab || len(q.Projects) > 0) {
		return api.NewError(http.StatusForbidden, message.New("api.only_people"), message.New("api.use_own_token"))
	}
	if err := checkProjects(v, q.Projects); err != nil {
		return err
	}
	node, dir, err := s.locate(v, cmp.Or(q.Node, s.NodeID), q.Path)
	if err != nil {
		return err
	}
	// Refuse before the scan, which may take minutes. Adding the same directory again is harmless.
	if d := v.Dataset(fsm.DatasetName{Owner: caller.User, Name: q.Name}); d != nil && (d.Node != node || d.Path != dir) {
		return api.NewError(http.StatusConflict, message.New("state.dataset_exists", "dataset", q.Name))
	}
	return s.start(w, r, node, ScanOrder{Path: dir, Dataset: q.Name, Lab: q.Lab, Projects: q.Projects})
}

// Update starts to record a new version of a dataset.
func (s *Handlers) Update(w http.ResponseWriter, r *http.Request, q api.DatasetUpdate) error {
	d, err := s.find(r)
	if err != nil {
		return err
	}
	if d.Owner != handler.CallerOf(r).User { // not even an administrator reads files as another user
		return notYours(d)
	}
	v := s.View(r)
	if n := v.Node(d.Node); q.Node == "" && (n == nil || n.Removed) {
		return api.NewError(http.StatusConflict, message.New("scan.source_removed", "node", nodeName(v, d.Node), "dataset", d.Name))
	}
	node, dir, err := s.locate(v, cmp.Or(q.Node, d.Node), cmp.Or(q.Path, d.Path))
	if err != nil {
		return err
	}
	return s.start(w, r, node, ScanOrder{Path: dir, Dataset: d.Name, Update: true})
}

// Snapshot starts to snapshot an environment.
func (s *Handlers) Snapshot(w http.ResponseWriter, r *http.Request, q api.SnapshotRequest) error {
	node, dir, err := s.locate(s.View(r), cmp.Or(q.Node, s.NodeID), q.Path)
	if err != nil {
		return err
	}
	return s.start(w, r, node, ScanOrder{Path: dir})
}

// locate returns the ID of a machine and the clean form of a directory's path.
func (s *Handlers) locate(v fsm.View, machine, dir string) (node, clean string, err error) {
	if err := handler.CheckText("path", dir, maxPath); err != nil {
		return "", "", err
	}
	if !path.IsAbs(dir) || path.Clean(dir) == "/" {
		return "", "", api.NewError(http.StatusUnprocessableEntity, message.New("scan.path_invalid", "path", message.Clip(dir, 200)))
	}
	ids, err := nodeIDs(v, []string{machine})
	if err != nil {
		return "", "", err
	}
	return ids[0], path.Clean(dir), nil
}

func (s *Handlers) start(w http.ResponseWriter, r *http.Request, node string, order ScanOrder) (err error) {
	if s.Trees == nil {
		return noCache()
	}
	if order.Key, err = handler.RequestKey(r); err != nil {
		return err
	}
	w.Header().Set(api.HeaderKey, order.Key)
	order.User = handler.CallerOf(r).User
	order.Admin = isAdmin(r)
	scan, err := s.Trees.StartScan(r.Context(), node, order)
	return s.answerScan(w, r, node, scan, err)
}

// Scan returns the state of a scan, or cancels it if the method is DELETE.
func (s *Handlers) Scan(w http.ResponseWriter, r *http.Request) error {
	query := ScanQuery{ID: handler.PathValue(r, "scan"), User: handler.CallerOf(r).User, Admin: isAdmin(r), Cancel: r.Method == http.MethodDelete}
	node, _, _ := strings.Cut(query.ID, ".")
	if n := s.View(r).Node(node); n == nil || n.Removed || s.Trees == nil {
		return api.NewError(http.StatusNotFound, message.New("scan.not_found"))
	}
	scan, err := s.Trees.Scan(r.Context(), node, query)
	return s.answerScan(w, r, node, scan, err)
}

func (s *Handlers) answerScan(w http.ResponseWriter, r *http.Request, node string, scan api.Scan, err error) error {
	if err != nil {
		return s.NotNow(r, err, message.New("scan.machine_silent", "node", nodeName(s.View(r), node)))
	}
	// The caller's next request to this node may refer to the result.
	if err := s.CatchUp(r.Context(), scan.Index); err != nil {
		return err
	}
	if scan.Dataset != "" {
		s.warnOfRuns(r, &scan)
	}
	if scan.State == api.ScanRunning && r.Method == http.MethodPost {
		w.Header().Set("Location", "/api/scans/"+scan.ID)
		return handler.Answer(w, http.StatusAccepted, scan)
	}
	return handler.Answer(w, http.StatusOK, scan)
}
