package datasets

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// listing builds the API form of datasets for one caller.
type listing struct {
	view   fsm.View
	caller handler.Caller
	brief  bool
	online map[string]bool
	caches map[string]CacheStatus
}

// newListing returns a listing with the cache status of the online machines that ask selects.
func (s *Handlers) newListing(r *http.Request, v fsm.View, ask func(node string) bool) listing {
	l := listing{view: v, caller: handler.CallerOf(r), brief: handler.Flag(r, "brief"), online: map[string]bool{s.NodeID: true}}
	if s.Trees == nil {
		return l
	}
	l.online = s.Trees.Online()
	var nodes []string
	for n := range v.Nodes() {
		if l.online[n.ID] && ask(n.ID) {
			nodes = append(nodes, n.ID)
		}
	}
	l.caches = s.Trees.Caches(r.Context(), nodes)
	return l
}

// List lists the caller's datasets and environment snapshots, and the machines' caches.
func (s *Handlers) List(w http.ResponseWriter, r *http.Request) error {
	v := s.View(r)
	l := s.newListing(r, v, func(string) bool { return !handler.Flag(r, "brief") })
	out := api.DatasetsAnswer{Datasets: []api.Dataset{}, Environments: []api.EnvironmentSnapshot{}, Machines: []api.MachineCache{}}
	for d := range v.Datasets() {
		out.Datasets = append(out.Datasets, l.dataset(d))
	}
	for t := range v.Trees() {
		if t.Kind == fsm.TreeEnvironment && (t.User() == l.caller.User || isAdmin(r)) {
			out.Environments = append(out.Environments, api.EnvironmentSnapshot{
				Tree: t.ID, Owner: t.User(), Path: t.Path, Bytes: int64(t.Bytes), Files: int64(t.Files), CreatedAt: t.CreatedAt, Holders: l.holders(t),
				Source: v.EnvironmentSource(t),
			})
		}
	}
	slices.SortStableFunc(out.Environments, func(a, b api.EnvironmentSnapshot) int { return b.CreatedAt.Compare(a.CreatedAt) })
	for n := range v.Nodes() {
		c := l.caches[n.ID]
		out.Machines = append(out.Machines, api.MachineCache{Node: n.Name, Online: l.online[n.ID], Used: c.Used, Limit: c.Limit})
	}
	slices.SortFunc(out.Machines, func(a, b api.MachineCache) int { return cmp.Compare(a.Node, b.Node) })
	return handler.Answer(w, http.StatusOK, out)
}

// Get returns one dataset.
func (s *Handlers) Get(w http.ResponseWriter, r *http.Request) error {
	d, err := s.find(r)
	if err != nil {
		return err
	}
	v := s.View(r)
	d = cmp.Or(v.Dataset(d.DatasetName), d)
	involved := func(node string) bool {
		return node == d.Node || slices.ContainsFunc(d.Versions, func(version fsm.DatasetVersion) bool {
			h := v.Tree(version.Tree).Holder(node)
			return h != nil && (h.State == fsm.HolderWanted || h.Syncing)
		})
	}
	return handler.Answer(w, http.StatusOK, s.newListing(r, v, involved).dataset(d))
}

func (l listing) dataset(d *fsm.Dataset) api.Dataset {
	out := api.Dataset{
		Name: d.Name, Owner: d.Owner, Ref: d.String(), Lab: d.Lab, Projects: append([]string{}, d.Projects...), Hub: d.Hub,
		Node: nodeName(l.view, d.Node), Path: d.Path, Versions: []api.DatasetVersion{},
		MayChange: l.caller.Role.Allows(fsm.Admin) || (d.Owner == l.caller.User && l.caller.Role.Allows(fsm.Member)),
	}
	if d.Owner == l.caller.User {
		out.Ref = d.Name
		if slices.ContainsFunc(d.Versions, func(v fsm.DatasetVersion) bool { return l.view.TreeUsers(v.Tree) > 0 }) && !l.brief {
			out.Warnings = out.Codes.SayAll("warnings", affectedRuns(l.view, d, false))
		}
	}
	if n, t := l.view.Node(d.Node), l.view.Tree(d.Current().Tree); n != nil && t != nil {
		out.BootID = n.BootID
		out.Mark = t.Mark
	}
	for _, version := range slices.Backward(d.Versions) {
		if t := l.view.Tree(version.Tree); t != nil {
			out.Versions = append(out.Versions, api.DatasetVersion{
				Version: version.Number, Tree: t.ID, Bytes: int64(t.Bytes), Files: int64(t.Files), CreatedAt: version.CreatedAt, Holders: l.holders(t),
			})
		}
	}
	if why := l.problem(d); !why.IsZero() {
		out.Problem = out.Codes.Say("problem", why)
	}
	return out
}

// problem returns what is wrong with a dataset's current version, or the zero message.
func (l listing) problem(d *fsm.Dataset) message.Message {
	t := l.view.Tree(d.Current().Tree)
	if h := t.Holder(d.Node); h != nil {
		hasLostOriginal := h.State == fsm.HolderFailed && h.Original
		hasOutdatedCopy := h.State == fsm.HolderComplete && !h.Original && !h.Reason.IsZero()
		if hasLostOriginal || hasOutdatedCopy {
			return h.Reason
		}
	}
	if why := l.view.Unavailable(d.Input("")); !why.IsZero() {
		return why
	}
	if added := l.caches[d.Node].Added[t.ID]; added > 0 {
		return message.New("data.additions", "count", added, "path", d.Path, "dataset", d.DatasetName)
	}
	var offline []string
	for _, h := range t.Sources() {
		if l.online[h.Node] {
			return message.Message{}
		}
		offline = append(offline, nodeName(l.view, h.Node))
	}
	slices.Sort(offline)
	return message.New("cache.holders_offline", "nodes", offline)
}

func (l listing) holders(t *fsm.Tree) []api.TreeHolder {
	list := []api.TreeHolder{}
	for _, h := range t.Holders {
		out := api.TreeHolder{Node: nodeName(l.view, h.Node), State: api.HolderComplete, Original: h.Original, Path: h.Path, Pinned: h.Pinned, Online: l.online[h.Node]}
		switch {
		case h.State == fsm.HolderFailed:
			out.State = api.HolderFailed
			out.Reason = out.Codes.Say("reason", h.Reason)
		case h.State == fsm.HolderWanted:
			out.State = api.HolderCopying
		case h.Syncing:
			// An offline machine cannot say that its original is local. It is, unless others see it
			// too.
			isShared := slices.ContainsFunc(t.Holders, func(o fsm.Holder) bool { return o.Original && o.Node != h.Node })
			out.Syncing = out.Online || isShared
		case h.Original:
			out.Reason = out.Codes.Say("reason", h.Reason)
		}
		for _, in := range l.caches[h.Node].Incoming {
			if in.Tree == t.ID && (out.State == api.HolderCopying || out.Syncing) {
				out.Received = in.Done
				out.Rate = in.Rate
				out.Remaining = *cmp.Or(in.Left, new(float64))
			}
		}
		list = append(list, out)
	}
	slices.SortFunc(list, func(a, b api.TreeHolder) int { return cmp.Compare(a.Node, b.Node) })
	return list
}
