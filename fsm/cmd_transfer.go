package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Owned lists what belongs to a user and outlasts their removal.
type Owned struct {
	// Private holds the private projects that the user owns or owned until their removal, and those
	// without an owner that have only their runs. Public holds the other projects with their runs
	// that everybody reads. Both are sorted.
	Private, Public []string
	Datasets        []*Dataset
	Environments    []*Tree
}

// OwnedBy returns what belongs to a user. It scans all experiments.
func (v View) OwnedBy(user string) (o Owned) {
	theirs, shared := map[string]bool{}, map[string]bool{}
	for _, e := range v.experiments.all() {
		if e.User == user {
			theirs[e.Project] = true
		} else {
			shared[e.Project] = true
		}
	}
	for p := range v.whole().PrivateProjects() {
		if owner := cmp.Or(p.Owner, p.FormerOwner); owner == user || (owner == "" && theirs[p.Name] && !shared[p.Name]) {
			o.Private = append(o.Private, p.Name)
		}
		delete(theirs, p.Name)
	}
	o.Public = slices.Sorted(maps.Keys(theirs))
	for _, d := range v.datasets.all() {
		if d.Owner == user {
			o.Datasets = append(o.Datasets, d)
		}
	}
	for _, t := range v.trees.all() {
		if t.Kind == TreeEnvironment && t.User() == user {
			o.Environments = append(o.Environments, t)
		}
	}
	return o
}

// Transfer gives a user's private projects, datasets and environment snapshots to another user.
// Runs keep their author, and datasets can still be found under their former names.
type Transfer struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Kind implements Command.
func (*Transfer) Kind() string { return "transfer" }

// Refusal returns the reason why the recipient cannot get anything, or the zero message.
func (c *Transfer) Refusal(v View) message.Message {
	switch {
	case c.To == "" || !v.Mentions(c.To):
		return message.New("state.user_not_found", "user", c.To)
	case c.To == c.From || v.Removed(c.To):
		return message.New("storage.recipient_invalid", "user", c.To)
	}
	return message.Message{}
}

func (c *Transfer) apply(t *tx) Result {
	if why := c.Refusal(t.view()); !why.IsZero() {
		return refuse(Invalid, why)
	}
	owned := t.view().OwnedBy(c.From)
	for _, name := range owned.Private {
		p := *t.view().Project(name)
		p.changeReaders([]string{c.To}, nil)
		p.Owner = c.To
		p.FormerOwner = ""
		t.put(&p)
		t.touchRuns(name)
	}
	for _, old := range owned.Datasets {
		d := old.clone()
		d.DatasetName = t.freeDatasetName(c.To, old.Name)
		d.Former = append(slices.Clone(old.Former), old.DatasetName)
		t.drop(old)
		t.put(d)
		for _, version := range d.Versions {
			t.giveTree(version.Tree, c.To)
		}
	}
	for _, tree := range owned.Environments {
		t.giveTree(tree.ID, c.To)
	}
	return ok()
}

func (t *tx) giveTree(id, user string) {
	tree := t.tree(id)
	tree.GivenTo = user
	t.put(tree)
}

// freeDatasetName returns a name for an owner's new dataset, with a number if the name is taken.
func (t *tx) freeDatasetName(owner, name string) DatasetName {
	free := DatasetName{Owner: owner, Name: name}
	for n := 2; t.datasets.get(free) != nil; n++ {
		free.Name = fmt.Sprintf("%.60s-%d", name, n)
	}
	return free
}

// datasetNamed returns the dataset that has a name, or else one that had it before a transfer.
func (f *tables) datasetNamed(name DatasetName) *Dataset {
	if d := f.datasets.get(name); d != nil {
		return d
	}
	for _, d := range f.datasets.all() {
		if slices.Contains(d.Former, name) {
			return d
		}
	}
	return nil
}
