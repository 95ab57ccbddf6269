package submit

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/finddata"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// dataSearch finds the directories from which a submission reads its data. A nil one finds nothing.
type dataSearch struct {
	ios  *term.IO
	spec *fsm.Spec
	// These query the cluster on their first call.
	registered func() []finddata.Dataset
	localNode  func() (string, error)

	found finddata.Result
}

// newDataSearch returns the search for a request, or nil if the user has turned it off.
func newDataSearch(ctx context.Context, env *cli.Env, c *client.Client, r api.AddRequest) *dataSearch {
	made, err := spec.Make(spec.Request(r), nil)
	if err != nil || slices.Contains(made.Spec.LocalData, spec.NoLocalData) { // the server reports the error
		return nil
	}
	return &dataSearch{
		ios: env.IO, spec: &made.Spec,
		// The submission reports an unreachable cluster.
		registered: sync.OnceValue(func() []finddata.Dataset {
			all, _ := client.Get[api.DatasetsAnswer](ctx, c, "/api/datasets", url.Values{"brief": {"1"}})
			return finddata.Locate(all.Datasets)
		}),
		localNode: sync.OnceValues(func() (string, error) { return env.LocalNode(ctx, c) }),
	}
}

// directories returns the paths of all registered datasets.
func (d *dataSearch) directories() (dirs []string) {
	if d != nil {
		for _, x := range d.registered() {
			dirs = append(dirs, x.Dirs...)
		}
	}
	return dirs
}

// search examines the submission with its code, which may be nil.
func (d *dataSearch) search(code *ship.Snapshot, h submittedCommand) {
	if d == nil {
		return
	}
	s := finddata.Submission{Spec: d.spec, Code: code, Getenv: os.Getenv}
	for _, file := range h.scripts() {
		s.Named = append(s.Named, ship.Source{Name: file, Text: head(file, maxScript)})
	}
	if code == nil && len(s.Named) == 0 && len(spec.PathsOf(d.spec)) == 0 && !finddata.LoadsWeights(d.spec) {
		return
	}
	if found := finddata.Find(s, d.registered()); len(found.Datasets)+len(found.LocalData) > 0 {
		d.found = found
	}
	if code == nil {
		return
	}
	for _, place := range code.Places() {
		if spec.Overlapping(d.spec.Inputs, place.Path) != nil {
			code.Provided(place)
		}
	}
}

// explains reports whether an absolute path is in a directory that the search has found.
func (d *dataSearch) explains(name string) bool {
	name = filepath.ToSlash(filepath.Clean(name))
	return d != nil && slices.ContainsFunc(d.found.Datasets, func(f finddata.Found) bool { return subpath.Within(name, f.Input.Path) })
}

// complete adds what was found to a request, and prints what the server cannot know about it.
func (d *dataSearch) complete(r *api.AddRequest) {
	if d == nil {
		return
	}
	r.Datasets = slices.Clone(r.Datasets)
	r.LocalData = slices.Concat(r.LocalData, d.found.LocalData)
	var used []*finddata.Dataset
	for _, f := range d.found.Datasets {
		r.Datasets = append(r.Datasets, spec.FormatDataset(f.Input))
		if !slices.Contains(used, f.Dataset) {
			used = append(used, f.Dataset)
		}
	}
	for _, in := range d.spec.Inputs {
		all := d.registered()
		i := slices.IndexFunc(all, func(x finddata.Dataset) bool {
			return x.Name == in.Dataset.Name && (in.Dataset.Owner == "" || in.Dataset.Owner == x.Owner)
		})
		if i >= 0 && in.Version == 0 && !slices.Contains(used, &all[i]) {
			used = append(used, &all[i])
		}
	}
	for _, x := range used {
		d.warnOutdated(x)
	}
	d.noteUndecided()
	if len(d.found.LocalData) == 0 {
		return
	}
	if _, err := d.localNode(); errors.Is(err, cli.ErrNoLocalNode) {
		fmt.Fprintf(d.ios.Stderr, "warning: this computer is not a machine of the cluster, so the run waits unless a machine also has %s.\n"+
			"Copy the data to a machine, register it with cvlab dataset add NAME DIR --machine MACHINE, and pass --dataset NAME=PATH.\n"+
			"If the program downloads its data, or does not need it, pass --local-data none.\n", term.Plain(ship.List(d.found.LocalData)))
	}
}

// noteUndecided names the datasets that the run gets although it may need only one of them.
func (d *dataSearch) noteUndecided() {
	var names []string
	var total int64
	for _, x := range d.found.Undecided {
		names = append(names, fmt.Sprintf("%s (%s)", term.Plain(x.Ref), term.Size(uint64(x.Versions[0].Bytes))))
		total += x.Versions[0].Bytes
	}
	if len(names) > 0 {
		fmt.Fprintf(d.ios.Stderr, "warning: the run could read any of the datasets %s, so a machine needs all of them (%s).\n"+
			"To select one, pass for example --dataset %s\n", strings.Join(names, ", "), term.Size(uint64(total)), term.Plain(cmdline.ShellWord(d.found.Undecided[0].Ref)))
	}
}

// warnOutdated warns if the current version of a dataset is not what its directory contains now.
func (d *dataSearch) warnOutdated(x *finddata.Dataset) {
	if x.Problem != "" {
		fmt.Fprintf(d.ios.Stderr, "warning: dataset %s: %s\n", term.Plain(x.Ref), term.Plain(x.Problem))
		return
	}
	if node, err := d.localNode(); err != nil || node != x.Node || x.Hub != "" {
		return
	}
	if name := x.Modified(); name != "" {
		fmt.Fprintf(d.ios.Stderr, "warning: %s was modified after version %d of dataset %s was recorded, and runs get that version; to include the change: cvlab dataset update %[3]s\n",
			term.Plain(name), x.Versions[0].Version, term.Plain(x.Ref))
	}
}

// pathsIn returns the function that resolves the local path in a value of an option, or nil if the
// option has none. A shell does not expand the ~ in NAME=~/data.
func pathsIn(option string) func(string) string {
	switch option {
	case "datasets":
		return func(text string) string {
			if name, at, ok := strings.Cut(text, "="); ok {
				return name + "=" + ship.OnMachines(expandHome(at))
			}
			return text
		}
	case "local_data":
		return func(text string) string {
			if whole, err := filepath.Abs(expandHome(text)); err == nil && text != spec.NoLocalData && text != "" && text[0] != '/' {
				return ship.OnMachines(whole)
			}
			return text
		}
	}
	return nil
}
