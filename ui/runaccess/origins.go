package runaccess

import (
	"path"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// previousDir holds the older versions of missing files, which are as private as those files.
const previousDir = runs.Records + "/previous/"

// beforeSetAside returns the name that a file had before cvlab set it aside: as an older version, or
// as the file of another attempt or rank in an import.
func beforeSetAside(name string) (string, bool) {
	if rest, ok := strings.CutPrefix(name, ".attempts/"); ok {
		_, rest, ok = strings.Cut(rest, "/")
		return rest, ok
	}
	for _, dir := range []string{previousDir, ".previous/", ".cvlab-previous/"} {
		if rest, ok := strings.CutPrefix(name, dir); ok {
			return rest, true
		}
	}
	return "", false
}

// origin is a name that a file has, or had before --file copied it.
type origin struct {
	experiment *fsm.Experiment
	name       string
}

// placesOf returns where --file may have put a copy named name, given a file of the run. A run with
// shipped code may start in any subdirectory of it.
func placesOf(name, file string) []string {
	places := []string{name}
	for dir := path.Dir(file); strings.HasPrefix(dir+"/", codeDir); dir = path.Dir(dir) {
		places = append(places, dir+"/"+name)
	}
	return places
}

// maxOrigins bounds the search through copies of copies.
const maxOrigins = 64

// origins returns a file's own name and its names in earlier runs, because a copy is as private as
// its source.
func (g *grant) origins(name string) []origin {
	all := []origin{{g.experiment, name}}
	for i := 0; i < len(all) && len(all) < maxOrigins; i++ {
		if current, ok := beforeSetAside(all[i].name); ok {
			all = append(all, origin{all[i].experiment, current})
			continue
		}
		s := g.view.Spec(all[i].experiment)
		if source := g.view.Experiment(s.Like); source != nil {
			all = append(all, origin{source, all[i].name})
		}
		if last := g.view.Continued(all[i].experiment); last != nil && !isOutput(all[i].name) {
			all = append(all, origin{g.view.Experiment(last.Experiment), all[i].name})
		}
		for _, f := range s.Files {
			for _, place := range placesOf(f.Name, all[i].name) {
				rest, ok := strings.CutPrefix(all[i].name, place)
				if !ok || (rest != "" && rest[0] != '/') {
					continue
				}
				if source := g.view.Experiment(f.Experiment); source != nil {
					all = append(all, origin{source, path.Join(f.Path, rest)})
				}
			}
		}
	}
	return all
}

// withOwnSources returns an experiment and the owner's earlier runs that it copies files from,
// directly or indirectly, one of each batch. Those files arrive unmasked.
func withOwnSources(v fsm.View, e *fsm.Experiment) []*fsm.Experiment {
	all := []*fsm.Experiment{e}
	seen := map[uint64]bool{e.Batch: true}
	for i := 0; i < len(all); i++ {
		s := v.Spec(all[i])
		sources := []uint64{s.Like}
		if last := v.Continued(all[i]); last != nil {
			sources = append(sources, last.Experiment)
		}
		for _, f := range s.Files {
			sources = append(sources, f.Experiment)
		}
		for _, id := range sources {
			if source := v.Experiment(id); source != nil && source.User == e.User && !seen[source.Batch] {
				seen[source.Batch] = true
				all = append(all, source)
			}
		}
	}
	return all
}
