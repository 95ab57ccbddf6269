// Package datasets serves the routes for datasets, environment snapshots and the scans that create
// them. The machine that has a directory reads it; any node accepts the request.
package datasets

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Trees reaches the caches of all machines, which are identified by node ID. An *api.Error is the
// machine's own refusal; any other error means that it did not respond.
type Trees interface {
	// StartScan starts a scan, unless the order's key has already started one.
	StartScan(ctx context.Context, node string, order ScanOrder) (api.Scan, error)
	// Scan returns the state of a scan, after waiting briefly for it to end.
	Scan(ctx context.Context, node string, query ScanQuery) (api.Scan, error)
	// Evict deletes a machine's copy of a tree.
	Evict(ctx context.Context, node, tree string) error
	// Refresh briefly checks the originals of a tree that has no copy. The state then knows of a
	// loss.
	Refresh(ctx context.Context, tree string)
	// Differs reports, for each machine that responds, whether a user would find other data than an
	// input's at its path.
	Differs(ctx context.Context, nodes []string, user string, in fsm.Input) map[string]bool
	// Having reports, for each machine that responds, whether a user finds a path there.
	Having(ctx context.Context, nodes []string, user, path string) map[string]bool
	// Online returns the machines that are believed to be reachable.
	Online() map[string]bool
	// Caches returns the status of those of the machines that respond promptly.
	Caches(ctx context.Context, nodes []string) map[string]CacheStatus
}

// CacheStatus is the current state of one machine's cache. Sizes are in bytes.
type CacheStatus struct {
	Used     int64          `json:"used"`
	Limit    int64          `json:"limit"`
	Incoming []api.Incoming `json:"incoming,omitempty"`
	// Added counts, by tree, the other entries that its original had at the last check.
	Added map[string]int `json:"added,omitempty"`
}

// Handlers serves the dataset routes.
type Handlers struct {
	*handler.Base
	Trees  Trees // nil if the node has no cache
	NodeID string
}

// find returns the dataset in the request's path, if the caller may see it.
func (s *Handlers) find(r *http.Request) (*fsm.Dataset, error) {
	name := norm.NFC.String(handler.PathValue(r, "name"))
	if query := r.URL.Query(); query.Has("owner") {
		name = query.Get("owner") + "/" + name
	}
	user := handler.CallerOf(r).User
	d, err := s.View(r).FindDataset(user, message.Clip(name, 600))
	if d == nil && s.CatchUpWithLeader(r.Context()) == nil { // another node may just have added it
		d, err = s.View(r).FindDataset(user, message.Clip(name, 600))
	}
	switch {
	case d != nil:
		return d, nil
	case errors.Is(err, fsm.ErrAmbiguousDataset):
		return nil, api.NewError(http.StatusConflict, message.Of(err))
	}
	return nil, api.NewError(http.StatusNotFound, message.Of(err))
}

func isAdmin(r *http.Request) bool { return handler.CallerOf(r).Role.Allows(fsm.Admin) }

func notYours(d *fsm.Dataset) error {
	return api.NewError(http.StatusForbidden, message.New("state.dataset_not_yours", "dataset", d.DatasetName, "user", d.Owner))
}

// nodeIDs resolves machine names.
func nodeIDs(v fsm.View, names []string) ([]string, error) {
	var ids []string
	for _, name := range names {
		n := v.FindNode(name)
		if n == nil || n.Removed {
			return nil, api.NewError(http.StatusNotFound, message.New("api.machine_not_found", "node", message.Clip(name, 100)), message.New("api.list_machines"))
		}
		if !slices.Contains(ids, n.ID) {
			ids = append(ids, n.ID)
		}
	}
	return ids, nil
}

func nodeName(v fsm.View, id string) string {
	if n := v.Node(id); n != nil {
		return n.Name
	}
	return id
}

// change commits a command on a dataset, and responds with the changed dataset.
func (s *Handlers) change(w http.ResponseWriter, r *http.Request, c fsm.Command) error {
	if _, err := s.CommitAndApply(w, r, c); err != nil {
		return err
	}
	return s.Get(w, r)
}

// Share changes who may use a dataset.
func (s *Handlers) Share(w http.ResponseWriter, r *http.Request, q api.DatasetSharing) error {
	d, err := s.find(r)
	if err != nil {
		return err
	}
	if err := checkProjects(s.View(r), q.Add); err != nil {
		return err
	}
	return s.change(w, r, &fsm.ShareDataset{Dataset: d.DatasetName, Private: q.Private, Lab: q.Lab, Add: q.Add, Remove: q.Remove, Admin: isAdmin(r)})
}

func checkProjects(v fsm.View, projects []string) error {
	for _, p := range projects {
		if p == "" {
			return api.NewError(http.StatusUnprocessableEntity, message.New("state.project_without_name"))
		}
		if err := handler.CheckText("project", p, api.MaxName); err != nil {
			return err
		}
		if err := handler.MayUse(v, p); err != nil {
			return err
		}
	}
	return nil
}

// copies is a resolved api.DatasetCopies.
type copies struct {
	dataset *fsm.Dataset
	version fsm.DatasetVersion
	nodes   []string // IDs
}

func (s *Handlers) readCopies(r *http.Request) (c copies, err error) {
	var q api.DatasetCopies
	if err := handler.ReadBody(r, &q, true); err != nil {
		return c, err
	}
	if c.dataset, err = s.find(r); err != nil {
		return c, err
	}
	c.version = c.dataset.Current()
	if q.Version != 0 {
		i := slices.IndexFunc(c.dataset.Versions, func(v fsm.DatasetVersion) bool { return v.Number == q.Version })
		if i < 0 {
			return c, api.NewError(http.StatusNotFound, message.New("cache.version_unknown", "dataset", c.dataset.DatasetName, "version", q.Version))
		}
		c.version = c.dataset.Versions[i]
	}
	c.nodes, err = nodeIDs(s.View(r), q.Nodes)
	return c, err
}

// Sync asks machines to copy a dataset.
func (s *Handlers) Sync(w http.ResponseWriter, r *http.Request) error {
	c, err := s.readCopies(r)
	if err != nil {
		return err
	}
	v := s.View(r)
	input := fsm.Input{Tree: c.version.Tree, Kind: fsm.TreeDataset, Dataset: c.dataset.DatasetName, Version: c.version.Number}
	if why := v.Unavailable(input); !why.IsZero() {
		return api.NewError(http.StatusConflict, why)
	}
	if len(c.nodes) == 0 {
		for n := range v.Nodes() {
			if !n.NoExec {
				c.nodes = append(c.nodes, n.ID)
			}
		}
	}
	return s.change(w, r, &fsm.WantTree{Tree: c.version.Tree, Nodes: c.nodes, Requested: true, Admin: isAdmin(r), Local: true})
}

// Pin makes machines keep a dataset's current version.
func (s *Handlers) Pin(w http.ResponseWriter, r *http.Request) error { return s.pin(w, r, false) }

// Unpin reverses Pin.
func (s *Handlers) Unpin(w http.ResponseWriter, r *http.Request) error { return s.pin(w, r, true) }

func (s *Handlers) pin(w http.ResponseWriter, r *http.Request, unpin bool) error {
	c, err := s.readCopies(r)
	if err != nil {
		return err
	}
	if c.version.Number != c.dataset.Current().Number {
		return api.NewError(http.StatusUnprocessableEntity, message.New("cache.pin_follows_updates"))
	}
	if v := s.View(r); !unpin && len(c.nodes) == 0 {
		if why := v.Unavailable(c.dataset.Input("")); !why.IsZero() {
			return api.NewError(http.StatusConflict, why)
		}
		for _, h := range v.Tree(c.version.Tree).Holders {
			if h.State != fsm.HolderFailed {
				c.nodes = append(c.nodes, h.Node)
			}
		}
	}
	return s.change(w, r, &fsm.PinDataset{Dataset: c.dataset.DatasetName, Nodes: c.nodes, Unpin: unpin, Admin: isAdmin(r)})
}

// Remove unregisters a dataset, or deletes its copies on some machines.
func (s *Handlers) Remove(w http.ResponseWriter, r *http.Request) error {
	d, err := s.find(r)
	if err != nil {
		return err
	}
	if names := r.URL.Query()["node"]; len(names) > 0 {
		return s.removeCopies(w, r, d, names)
	}
	if _, err := s.Commit(w, r, &fsm.RemoveDataset{Dataset: d.DatasetName, Admin: isAdmin(r)}); err != nil {
		return err
	}
	return handler.Done(w, message.New("cache.dataset_removed", "dataset", d.Name, "node", nodeName(s.View(r), d.Node), "path", d.Path))
}

func (s *Handlers) removeCopies(w http.ResponseWriter, r *http.Request, d *fsm.Dataset, names []string) error {
	if d.Owner != handler.CallerOf(r).User && !isAdmin(r) {
		return notYours(d)
	}
	v := s.View(r)
	nodes, err := nodeIDs(v, names)
	if err != nil {
		return err
	}
	type held struct{ node, tree string }
	var doomed []held
	var where []string
	for _, node := range nodes { // check all before deleting any
		before := len(doomed)
		var original message.Message
		for _, version := range d.Versions {
			h := v.Tree(version.Tree).Holder(node)
			why := v.Unevictable(version.Tree, node)
			refusal := message.New("cache.copy_stays", "dataset", d.Name, "version", version.Number, "node", nodeName(v, node), "reason", why)
			switch {
			case h == nil:
			case h.Original && h.State == fsm.HolderComplete:
				original = message.New("cache.only_original", "dataset", d.Name, "node", nodeName(v, node))
			case !why.IsZero():
				return api.NewError(http.StatusConflict, refusal)
			default:
				doomed = append(doomed, held{node, version.Tree})
			}
		}
		if len(doomed) == before && !original.IsZero() {
			return api.NewError(http.StatusConflict, original)
		}
		where = append(where, nodeName(v, node))
	}
	for _, c := range doomed {
		if s.Trees == nil {
			return noCache()
		}
		if err := s.Trees.Evict(r.Context(), c.node, c.tree); err != nil {
			return s.NotNow(r, err, message.New("scan.machine_silent", "node", nodeName(v, c.node)))
		}
	}
	s.catchUp(r)
	return handler.Done(w, message.New("cache.copies_removed", "dataset", d.Name, "nodes", where))
}

// catchUp lets the caller's next request see what another machine has committed for this one.
func (s *Handlers) catchUp(r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()
	_ = s.Cluster.Barrier(ctx) // the change is committed in any case
}

func noCache() error {
	return api.NewError(http.StatusNotImplemented, message.New("cache.unsupported"))
}
