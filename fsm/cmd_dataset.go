package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Limits on datasets.
const (
	maxDatasetsOfUser = 2000
	maxSharedProjects = 500
)

// AddDataset registers a directory as the first version of a new dataset of the caller. Repeating
// it changes nothing.
type AddDataset struct {
	Name string `json:"name"`
	// Node and Path locate the original.
	Node string   `json:"node"`
	Path string   `json:"path"`
	Hub  string   `json:"hub,omitempty"`
	Tree TreeInfo `json:"tree"`
	// Intact is as in UpdateDataset.
	Intact []string `json:"intact,omitempty" since:"18"`
}

// Kind implements Command.
func (*AddDataset) Kind() string { return "add-dataset" }

func (c *AddDataset) apply(t *tx) Result {
	if !ValidDatasetName(c.Name) {
		return refuse(Invalid, message.New("state.dataset_name_invalid", "most", MaxDatasetName))
	}
	if c.Hub != "" && c.Hub != HubHuggingFace && c.Hub != HubTorch {
		return refuse(Invalid, message.New("state.tree_invalid"))
	}
	name := DatasetName{Owner: t.by, Name: c.Name}
	if old := t.datasets.get(name); old != nil {
		if old.Node != c.Node || old.Path != c.Path || old.Hub != c.Hub || old.Current().Tree != c.Tree.ID {
			return refuse(Conflict, message.New("state.dataset_exists", "dataset", c.Name))
		}
		return t.setVersion(old.clone(), c.Tree, c.Node, c.Path, c.Intact)
	}
	count := 0
	for other := range t.datasets.from(DatasetName{Owner: t.by}) {
		if other.Owner != t.by {
			break
		}
		count++
	}
	if count >= maxDatasetsOfUser {
		return refuse(Conflict, message.New("state.too_many_datasets", "most", maxDatasetsOfUser))
	}
	r := t.setVersion(&Dataset{DatasetName: name, Hub: c.Hub, CreatedAt: t.now}, c.Tree, c.Node, c.Path, nil)
	if !r.Refused() {
		t.provideToWaiting(t.datasets.get(name))
	}
	return r
}

// setVersion makes the tree of an original the current version, and stores the dataset.
func (t *tx) setVersion(d *Dataset, info TreeInfo, node, dir string, intact []string) Result {
	if info.Owner != d.Owner || info.Kind != TreeDataset || !validTreePath(dir) {
		return refuse(Invalid, message.New("state.tree_invalid"))
	}
	tree, refusal := t.register(info, node, dir)
	if tree == nil {
		return refusal
	}
	tree.KeepUntil = time.Time{}
	t.put(tree)
	d.Node = node
	d.Path = dir
	var previous DatasetVersion
	if len(d.Versions) > 0 {
		previous = d.Current()
	}
	if previous.Tree != info.ID {
		d.Versions = slices.DeleteFunc(d.Versions, func(v DatasetVersion) bool { return v.Tree == info.ID })
		d.Versions = append(d.Versions, DatasetVersion{Number: previous.Number + 1, Tree: info.ID, CreatedAt: t.now})
	}
	t.put(d)
	for _, version := range d.Versions {
		t.repin(version.Tree)
		// The directory no longer has the content of an earlier version.
		if old := t.tree(version.Tree); old.ID != info.ID && !slices.Contains(intact, old.ID) {
			if h := old.Holder(node); h != nil && h.Original && h.Path == dir {
				old.lose(node, t.now)
				t.put(old)
			}
			t.collectTree(old.ID)
		}
	}
	return ok()
}

// repin makes a tree's holders match the pins of the datasets whose current version it is.
func (t *tx) repin(id string) {
	var pins []string
	for _, d := range t.datasetsOf(id) {
		if d.Current().Tree == id {
			pins = append(pins, d.Pins...)
		}
	}
	tree := t.tree(id)
	for _, h := range slices.Clone(tree.Holders) {
		switch {
		case !h.Pinned || slices.Contains(pins, h.Node):
		case h.State == HolderComplete || h.Requested:
			tree.Holder(h.Node).Pinned = false
		default:
			tree.leave(h.Node)
		}
	}
	for _, node := range pins {
		if !tree.CompleteOn(node) {
			tree.enter(node, HolderWanted, t.now)
		}
		tree.Holder(node).Pinned = true
	}
	t.put(tree)
}

// ownDataset returns a copy of a dataset that the caller may change, or else a rejection.
func (t *tx) ownDataset(name DatasetName, admin bool) (*Dataset, Result) {
	switch d := t.datasets.get(name); {
	case d == nil || (!admin && !t.view().MayUseDataset(t.by, d)):
		return nil, refuse(NotFound, message.New("state.dataset_not_found", "dataset", name))
	case !admin && d.Owner != t.by:
		return nil, refuse(Forbidden, message.New("state.dataset_not_yours", "dataset", name, "user", d.Owner))
	default:
		return d.clone(), ok()
	}
}

// UpdateDataset records the present content and location of a dataset's original. Unchanged content
// adds no version. Only the owner may update, because the files are read with their permissions.
type UpdateDataset struct {
	Dataset DatasetName `json:"dataset"`
	Node    string      `json:"node"`
	Path    string      `json:"path"`
	Tree    TreeInfo    `json:"tree"`
	// Intact lists the trees of the earlier versions that the original still contains.
	Intact []string `json:"intact,omitempty" since:"18"`
}

// Kind implements Command.
func (*UpdateDataset) Kind() string { return "update-dataset" }

func (c *UpdateDataset) apply(t *tx) Result {
	d, refusal := t.ownDataset(c.Dataset, false)
	if d == nil {
		return refusal
	}
	return t.setVersion(d, c.Tree, c.Node, c.Path, c.Intact)
}

// ShareDataset changes who may use a dataset. Only the owner may. It adds and removes individual
// projects, so that concurrent changes do not overwrite each other.
type ShareDataset struct {
	Dataset DatasetName `json:"dataset"`
	// Private ends all sharing before the other fields apply.
	Private bool     `json:"private,omitempty"`
	Lab     *bool    `json:"lab,omitempty"`
	Add     []string `json:"add,omitempty"`
	Remove  []string `json:"remove,omitempty"`
	// Admin lets the owner name private projects that do not list them as a reader.
	Admin bool `json:"admin,omitempty"`
}

// Kind implements Command.
func (*ShareDataset) Kind() string { return "share-dataset" }

func (c *ShareDataset) apply(t *tx) Result {
	d, refusal := t.ownDataset(c.Dataset, false)
	if d == nil {
		return refusal
	}
	for _, project := range c.Add {
		if project == "" {
			return refuse(Invalid, message.New("state.project_without_name"))
		}
		if refusal, is := t.unusableProject(project, c.Admin); is {
			return refusal
		}
	}
	if c.Private {
		d.Lab = false
		d.Projects = nil
	}
	if c.Lab != nil {
		d.Lab = *c.Lab
	}
	d.Projects = changeSet(d.Projects, c.Add, c.Remove)
	if len(d.Projects) > maxSharedProjects {
		return refuse(Invalid, message.New("state.dataset_too_many_projects", "most", maxSharedProjects))
	}
	t.put(d)
	return ok()
}

// changeSet returns the sorted, distinct names of set and add that are not in remove.
func changeSet(set, add, remove []string) []string {
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(set, add))))
	remove = slices.Sorted(slices.Values(remove))
	return slices.DeleteFunc(all, func(name string) bool {
		_, found := slices.BinarySearch(remove, name)
		return found
	})
}

// PinDataset makes machines get and keep a dataset's current version, also after updates.
type PinDataset struct {
	Dataset DatasetName `json:"dataset"`
	Nodes   []string    `json:"nodes,omitempty"`
	// Unpin removes the pins instead; without Nodes, all of them.
	Unpin bool `json:"unpin,omitempty"`
	Admin bool `json:"admin,omitempty"`
}

// Kind implements Command.
func (*PinDataset) Kind() string { return "pin-dataset" }

func (c *PinDataset) apply(t *tx) Result {
	d, refusal := t.ownDataset(c.Dataset, c.Admin)
	switch {
	case d == nil:
		return refusal
	case c.Unpin && len(c.Nodes) == 0:
		d.Pins = nil
	case c.Unpin:
		d.Pins = changeSet(d.Pins, nil, c.Nodes)
	default:
		for _, node := range c.Nodes {
			if !t.isMember(node) {
				return refuse(NotFound, message.New("state.named_node_not_member", "node", node))
			}
		}
		d.Pins = changeSet(d.Pins, c.Nodes, nil)
	}
	t.put(d)
	t.repin(d.Current().Tree)
	return ok()
}

// RemoveDataset removes a dataset with all its versions, so that machines delete their copies. It
// is rejected while experiments use it, or wait and may use it.
type RemoveDataset struct {
	Dataset DatasetName `json:"dataset"`
	Admin   bool        `json:"admin,omitempty"`
}

// Kind implements Command.
func (*RemoveDataset) Kind() string { return "remove-dataset" }

func (c *RemoveDataset) apply(t *tx) Result {
	d, refusal := t.ownDataset(c.Dataset, c.Admin)
	if d == nil {
		return refusal
	}
	var users []uint64
	enforced := t.meta.version() >= Version18
	for _, use := range t.view().DatasetUses(d.DatasetName) {
		if !enforced || use.Status == Running || t.view().MayUseDataset(use.User, d) {
			users = append(users, use.ID)
		}
	}
	if len(users) > 0 {
		return refuse(Conflict, message.New("state.dataset_needed", "dataset", d.DatasetName, "experiments", numbers(users)))
	}
	t.drop(d)
	for _, version := range d.Versions {
		t.repin(version.Tree)
		t.collectTree(version.Tree)
		if tree := t.tree(version.Tree); enforced && tree != nil && t.view().TreeUsers(version.Tree) > 0 && len(t.datasetsOf(version.Tree)) == 0 {
			tree.Holders = nil // runs without access must not keep its copies
			t.put(tree)
		}
	}
	return ok()
}

// datasetAudits recognizes the messages of describeDataset, which only those who see the dataset
// may read.
var datasetAudits = message.Causes[bool]{
	"state.audit_dataset_add":      true,
	"state.audit_dataset_update":   true,
	"state.audit_dataset_lab":      true,
	"state.audit_dataset_projects": true,
	"state.audit_dataset_private":  true,
	"state.audit_dataset_unpin":    true,
	"state.audit_dataset_pin":      true,
	"state.audit_dataset_remove":   true,
}

// describeDataset returns the audit message of a command on a dataset.
func (t *tx) describeDataset(c Command) message.Message {
	switch c := c.(type) {
	case *AddDataset:
		return message.New("state.audit_dataset_add", "dataset", DatasetName{Owner: t.by, Name: c.Name})
	case *UpdateDataset:
		return message.New("state.audit_dataset_update", "dataset", c.Dataset, "version", t.datasets.get(c.Dataset).Current().Number)
	case *ShareDataset:
		// The projects are not named, since they may be private.
		switch d := t.datasets.get(c.Dataset); {
		case d.Lab:
			return message.New("state.audit_dataset_lab", "dataset", c.Dataset)
		case len(d.Projects) > 0:
			return message.New("state.audit_dataset_projects", "dataset", c.Dataset, "projects", len(d.Projects))
		}
		return message.New("state.audit_dataset_private", "dataset", c.Dataset)
	case *PinDataset:
		if c.Unpin {
			return message.New("state.audit_dataset_unpin", "dataset", c.Dataset)
		}
		return message.New("state.audit_dataset_pin", "dataset", c.Dataset)
	case *RemoveDataset:
		return message.New("state.audit_dataset_remove", "dataset", c.Dataset)
	}
	return message.Message{}
}
