package signin

import (
	"fmt"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// ownedBy returns what belongs to a user, or nil if nothing does.
func ownedBy(v fsm.View, user string) *api.Owned {
	o := v.OwnedBy(user)
	if len(o.Private)+len(o.Public)+len(o.Datasets)+len(o.Environments) == 0 {
		return nil
	}
	x := &api.Owned{PrivateProjects: api.NonNil(o.Private), PublicProjects: api.NonNil(o.Public), Datasets: []string{}}
	for _, d := range o.Datasets {
		text := d.Name
		tree := v.Tree(d.Versions[len(d.Versions)-1].Tree)
		for n := range v.Nodes() {
			// The administrator may be about to delete the user's home directory.
			if h := tree.Holder(n.ID); h != nil && h.Original {
				text += fmt.Sprintf(" (%s:%s)", n.Name, tree.Path)
			}
		}
		x.Datasets = append(x.Datasets, text)
	}
	var paths []string
	for _, t := range o.Environments {
		paths = append(paths, t.Path)
	}
	slices.Sort(paths)
	x.Environments = api.NonNil(slices.Compact(paths))
	return x
}

// describeOwned lists what a removed user leaves, and says who has it now.
func describeOwned(user string, x *api.Owned, recipient string) (said []message.Message) {
	for _, part := range []struct {
		code  string
		names []string
	}{
		{"storage.owned_public", x.PublicProjects}, {"storage.owned_private", x.PrivateProjects},
		{"storage.owned_datasets", x.Datasets}, {"storage.owned_environments", x.Environments},
	} {
		if len(part.names) > 0 {
			said = append(said, message.New(part.code, "names", part.names))
		}
	}
	switch {
	case len(x.PrivateProjects)+len(x.Datasets)+len(x.Environments) == 0:
		return said
	case recipient != "":
		return append(said, message.New("storage.given", "recipient", recipient))
	}
	return append(said, message.New("storage.how_to_give", "user", user))
}
