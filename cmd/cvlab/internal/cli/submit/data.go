package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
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

// dataSearch finds what a submission reads besides its tracked code.
type dataSearch struct {
	ios *term.IO
	// request is the submission, which has its variables by the time of the search.
	request *api.AddRequest
	spec    *fsm.Spec
	// kept are the datasets that a rerun has from its original.
	kept []fsm.Input
	// node is the name of this machine, or "".
	node     string
	isLaptop bool
	// mayAsk is set if the user answers questions.
	mayAsk bool
	// registered queries the cluster on its first call.
	registered func() []finddata.Dataset
	// onSources, if set, receives the sources before they are searched.
	onSources func([]ship.Source)

	found   finddata.Result
	shipped []string
}

// newDataSearch returns the search for a request, whose command is h.
func newDataSearch(ctx context.Context, env *cli.Env, c *client.Client, r *api.AddRequest, h submittedCommand) *dataSearch {
	d := &dataSearch{ios: env.IO, request: r, spec: &fsm.Spec{Command: h.words, Config: h.text, LocalData: r.LocalData}}
	if made, err := spec.Make(spec.Request(*r), nil); err == nil { // the server reports the error
		d.spec = &made.Spec
	}
	// The submission reports an unreachable cluster.
	node, err := env.LocalNode(ctx, c)
	d.node = node
	d.isLaptop = errors.Is(err, cli.ErrNoLocalNode)
	d.registered = sync.OnceValue(func() []finddata.Dataset {
		if slices.Contains(d.spec.LocalData, spec.NoLocalData) {
			return nil
		}
		all, _ := client.Get[api.DatasetsAnswer](ctx, c, "/api/datasets", url.Values{"brief": {"1"}})
		return finddata.Locate(all.Datasets)
	})
	return d
}

// directories returns the paths of all registered datasets.
func (d *dataSearch) directories() (dirs []string) {
	for _, x := range d.registered() {
		dirs = append(dirs, x.Dirs...)
	}
	return dirs
}

// search examines the submission, and adds the files that it names to its code, which may be nil.
func (d *dataSearch) search(ctx context.Context, code *ship.Snapshot, h submittedCommand, with []string) {
	s := finddata.Submission{Spec: d.spec, Code: code, With: with, Getenv: os.Getenv, Kept: d.kept, OnMachine: d.node != ""}
	s.Waits = len(d.spec.Parents())+len(d.request.After)+len(d.request.AfterAny)+len(d.request.AfterFailure) > 0
	s.Ask = func(local string) (bool, bool) { return d.ask(ctx, local) }
	inOtherLanguages := slices.DeleteFunc(h.pieces(), func(word string) bool { return cmdline.LanguageOf(word) == "" || !isFile(word) })
	for _, file := range slices.Concat(h.scripts(), inOtherLanguages) {
		s.Named = append(s.Named, ship.Source{Name: file, Text: head(file, maxScript)})
	}
	if d.onSources != nil {
		d.onSources(s.Sources())
	}
	s.Spec = d.withVariables()
	d.found = finddata.Result{}
	d.shipped = nil
	if code == nil && len(s.Named) == 0 && len(spec.PathsOf(s.Spec)) == 0 && !finddata.LoadsWeights(s.Spec) {
		return
	}
	d.found = finddata.Find(ctx, s, d.registered())
	if code != nil {
		d.shipped = slices.Compact(slices.Sorted(slices.Values(code.Named)))
	}
}

// withVariables returns the spec as if it set the variables that its sources read, since their paths
// are inputs too.
func (d *dataSearch) withVariables() *fsm.Spec {
	s := *d.spec
	s.Env = map[string]string{}
	for _, name := range cmp.Or(d.request.Terminal, &fsm.Terminal{}).Variables {
		if value, ok := d.request.Exported[name]; ok {
			s.Env[name] = value
		}
	}
	maps.Copy(s.Env, d.spec.Env)
	return &s
}

// ask returns the user's answer to whether a path is an input, which is remembered for the current
// directory.
func (d *dataSearch) ask(ctx context.Context, local string) (isInput, answered bool) {
	dir := ship.Resolve(".")
	name := local
	if below, ok := ship.Below(dir, filepath.Dir(local)); ok {
		name = path.Join(below, filepath.Base(local))
	}
	answers := config.LoadInputAnswers()
	if isInput, answered = answers[dir][name]; answered || !d.mayAsk {
		return isInput, answered
	}
	isInput, err := d.ios.Confirm(ctx, term.Plain(name)+" may be an input of this run, or an output of an earlier training. Does the run need it?")
	if err != nil {
		d.mayAsk = false
		return false, false
	}
	if err := answers.Record(dir, name, isInput); err != nil {
		fmt.Fprintf(d.ios.Stderr, "warning: %v\n", err)
	} else if file, err := config.InputAnswersPath(); err == nil {
		fmt.Fprintf(d.ios.Stderr, "To change the answer later, edit %s\n", term.Plain(file))
	}
	return isInput, true
}

// explains reports whether an absolute path is in the data that the search has found.
func (d *dataSearch) explains(name string) bool {
	name = filepath.ToSlash(filepath.Clean(name))
	return slices.ContainsFunc(d.found.Datasets, func(f finddata.Found) bool { return subpath.Within(name, f.Input.Path) }) ||
		slices.ContainsFunc(d.found.Directories, func(x fsm.Directory) bool { return subpath.Within(name, x.Path) })
}

// maxShipped is how many named files a submission lists.
const maxShipped = 100

// complete adds what was found to a request, and reports what the server cannot know about it.
func (d *dataSearch) complete(p *report, r *api.AddRequest) {
	t := *cmp.Or(r.Terminal, &fsm.Terminal{})
	t.Node = d.node
	if d.node != "" {
		t.Home = filepath.ToSlash(expandHome("~/"))
	}
	t.Directories = d.found.Directories
	t.Own = d.found.Own
	t.Shipped = d.shipped[:min(len(d.shipped), maxShipped)]
	t.Left = slices.Concat(t.Left, d.found.Left)
	r.Terminal = &t
	r.Datasets = slices.Clone(r.Datasets)
	r.LocalData = slices.Concat(r.LocalData, d.found.LocalData)
	for _, f := range d.found.Datasets {
		r.Datasets = append(r.Datasets, spec.FormatDataset(f.Input))
	}
	p.missed = d.found.Missed
	d.noteUndecided()
	if len(d.found.LocalData) > 0 && d.isLaptop {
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
