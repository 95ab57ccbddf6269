package datasets

import (
	"path"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
)

// Places returns the layers that the datasets of a spec get, without their paths in the job.
func Places(s *fsm.Spec) (list []places.Place) {
	trees, names := map[string]bool{}, map[string]bool{}
	for _, in := range s.Inputs {
		if in.Kind != fsm.TreeDataset || trees[in.Tree] {
			continue
		}
		p := places.Place{Kind: places.Dataset, Layer: filepath.Join(hookName, in.Tree), Name: in.Dataset.Name, Dataset: in.Dataset.String(), Tree: in.Tree}
		if in.IsCopy() {
			p.Dataset = ""
			for p.Name = path.Base(in.Path); names[p.Name]; {
				p.Name += "+"
			}
		} else if names[p.Name] {
			p.Name = runs.LongLayerName(in)
		}
		if in.Hub != "" { // signing in to a hub stores the user's token in its cache
			p.Secrets = []string{"token", "stored_tokens"}
		}
		trees[in.Tree] = true
		names[p.Name] = true
		list = append(list, p)
	}
	return list
}

// declare adds the places of the datasets.
func (v *provision) declare(all []*dataset) {
	for _, p := range Places(&v.o.Spec) {
		i := slices.IndexFunc(all, func(d *dataset) bool { return d.Tree == p.Tree })
		if i < 0 {
			continue
		}
		p.Path = all[i].anchor
		if all[i].layer == nil {
			p.Layer = ""
		}
		if all[i].noMount != nil { // nothing protects it
			v.Declare(places.Machine, p.Path)
		}
		v.Places = append(v.Places, p)
	}
}
