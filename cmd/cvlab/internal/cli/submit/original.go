package submit

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// original is an experiment that runs again.
type original struct {
	api.Detail
	env *cli.Env
	c   *client.Client
	// code is empty if the experiment has none, or if it is no longer stored.
	code api.CodeSnapshot
	// request and command are what submitting its command from this terminal would begin with.
	request api.AddRequest
	command submittedCommand
	// mayAsk is set if the user answers questions.
	mayAsk bool
}

// readOriginal fetches an experiment. argv, if any, replaces its command.
func readOriginal(ctx context.Context, env *cli.Env, c *client.Client, id uint64, argv []string) (*original, error) {
	d, err := c.Get(ctx, id)
	if err != nil {
		return nil, err
	}
	o := &original{Detail: d, env: env, c: c, request: api.AddRequest{Command: d.Spec.Command, Image: d.Spec.Image}}
	if d.Spec.Code != "" {
		o.code, _ = client.Get[api.CodeSnapshot](ctx, c, api.CodePath+"/"+d.Spec.Code, nil) // new code can do without it
	}
	if len(argv) > 0 {
		o.request.Command = argv
	} else if d.Spec.Shell != "" {
		o.request.Command = []string{"sh", "-c", d.Spec.Shell}
	}
	o.command = submittedCommand{
		words: o.request.Command, kit: len(o.request.Command) == 0, text: d.Config,
		spec: &fsm.Spec{Project: d.Project, Image: d.Spec.Image},
	}
	return o, nil
}

// codeDir returns the directory on this computer from which the code was shipped, or "". That of
// another user counts only if it contains the current directory.
func (o *original) codeDir(ctx context.Context) string {
	roots := ship.OriginOf(o.code).Roots
	if len(roots) == 0 {
		return ""
	}
	if info, err := os.Stat(roots[0]); err != nil || !info.IsDir() {
		return ""
	}
	if me, _ := o.c.Me(ctx); me.User != o.User && !contains(roots[0], ".") {
		return ""
	}
	return roots[0]
}

// upload returns the upload of dir in place of the code, for the request q.
func (o *original) upload(ctx context.Context, q *api.AddRequest, dir string) upload {
	r := o.request
	r.Environment = o.Spec.Environment
	u := newUpload(&submitFlags{}, r, o.command, dir)
	u.fixed = true
	u.former = ship.OriginOf(o.code)
	u.formerFiles = o.code.Files
	r.Datasets = q.Datasets
	r.LocalData = slices.Concat(o.Spec.LocalData, q.LocalData)
	r.Env = q.Env
	u.data = newDataSearch(ctx, o.env, o.c, &r, o.command)
	u.data.request = q
	u.data.mayAsk = o.mayAsk
	u.data.spec.Config = o.Config
	u.data.spec.Script = strings.Join(slices.Concat(q.Set, o.inheritedText(u.former.Roots)), "\n")
	for _, in := range o.Spec.Inputs {
		if in.Dataset != "" {
			u.data.kept = append(u.data.kept, fsm.Input{Kind: fsm.TreeDataset, Path: in.Path})
		}
	}
	return u
}

// inheritedText returns the lines that name a rerun's inputs, besides its command and config: its
// script and, since the values of variables are never shown, the data outside the code's roots.
func (o *original) inheritedText(roots []string) (lines []string) {
	for _, option := range o.Spec.Options {
		var script string
		if option.Key == "script" && json.Unmarshal(option.Value, &script) == nil {
			lines = append(lines, script)
		}
	}
	hasVariables := len(o.Spec.Env) > 0 || len(o.variables()) > 0
	for _, in := range o.Spec.InputList {
		isInCode := slices.ContainsFunc(roots, func(root string) bool { return subpath.Within(in.Name, root) })
		if hasVariables && in.Way == api.WayData && in.Kind == api.InputPath && !isInCode {
			lines = append(lines, `"`+in.Name+`"`)
		}
	}
	return lines
}

// variables returns the names of the terminal's variables that the experiment reads.
func (o *original) variables() (names []string) {
	for _, in := range o.Spec.InputList {
		if in.Kind == api.InputVariable && in.Way == api.WayShipped {
			names = append(names, in.Name)
		}
	}
	return names
}

// complete adds the inputs of new code to q. Unless q has variables of its own, it lists the
// original's, which the run inherits.
func (o *original) complete(p *report, u upload, q *api.AddRequest) {
	inherits := q.Terminal == nil
	u.data.complete(p, q)
	if inherits {
		q.Terminal.Variables = o.variables()
	}
}

// snapshots returns the directories of the experiment's environment snapshots.
func (o *original) snapshots() (dirs []string) {
	for _, in := range o.Spec.Inputs {
		if in.Kind == string(fsm.TreeEnvironment) {
			dirs = append(dirs, in.Path)
		}
	}
	return dirs
}

// hasOtherEnvironment reports whether the user has activated an environment of which the experiment
// has no snapshot. conda activates its base by itself.
func (o *original) hasOtherEnvironment() (string, bool) {
	active := slices.DeleteFunc(activeEnvironments(), isCondaBase)
	if len(active) == 0 {
		return "", false
	}
	dir := active[len(active)-1]
	return dir, !slices.ContainsFunc(o.snapshots(), func(old string) bool { return ship.Resolve(old) == ship.Resolve(dir) })
}

// compareTime limits the search for changes, which only serves a note.
const compareTime = 20 * time.Second

// noteReuse says which of the experiment's code and environment are used again, and how the user's
// differ. command is the one that would take the user's.
func (o *original) noteReuse(ctx context.Context, code, environment bool, command string) {
	ctx, cancel := context.WithTimeout(ctx, compareTime)
	defer cancel()
	var reused, changes []string
	if code && o.Spec.Code != "" {
		reused, changes = append(reused, "code"), append(changes, o.changedFiles(ctx)...)
	}
	if environment && len(o.snapshots()) > 0 {
		reused, changes = append(reused, "environment"), append(changes, o.changedPackages(ctx)...)
	}
	what := fmt.Sprintf("the %s of run %d", strings.Join(reused, " and "), o.ID)
	if len(changes) > 0 {
		fmt.Fprintf(o.env.Stderr, "warning: using %s, without your changes: %s\nTo use your current code and environment: %s\n",
			what, term.Plain(strings.Join(changes, "; ")), command)
	} else if len(reused) > 0 && !o.env.JSON {
		fmt.Fprintf(o.env.Stderr, "Reusing %s (pass --current for yours)\n", what)
	}
}

// changedFiles describes what shipping the code again would change.
func (o *original) changedFiles(ctx context.Context) []string {
	dir := o.codeDir(ctx)
	if dir == "" {
		return nil
	}
	u := o.upload(ctx, &api.AddRequest{}, dir)
	u.data.mayAsk = false
	s, err := ship.Take(ctx, u.tree(ctx, dir, u.former.Start))
	if err != nil {
		return nil
	}
	defer s.Close()
	if names := ship.Changed(o.code.Files, s.Files); len(names) > 0 {
		return []string{ship.List(names)}
	}
	return nil
}

// changedPackages describes how the environments on this computer differ from the snapshots. It
// compares the package lists or, until the experiment has one, the times of installation.
func (o *original) changedPackages(ctx context.Context) (changes []string) {
	if _, err := o.env.LocalNode(ctx, o.c); err != nil {
		return nil
	}
	if dir, other := o.hasOtherEnvironment(); other {
		return []string{dir + " is active instead of " + o.snapshots()[0]}
	}
	var text []byte
	if body, _, err := o.c.OpenFile(ctx, client.FilesQuery{ID: o.ID}, runs.Packages, 0); err == nil {
		defer body.Close()
		text, _ = io.ReadAll(io.LimitReader(body, maxConfig)) // at worst, it names too many packages
	}
	for _, dir := range slices.DeleteFunc(o.snapshots(), func(dir string) bool { return !isEnvironment(dir) }) {
		_, list, recorded := strings.Cut(string(text), fmt.Sprintf("# %q", dir))
		list, _, _ = strings.Cut(list, "\n# \"")
		before := strings.Split(strings.TrimSpace(list), "\n")[1:]
		now := ship.Packages(dir, time.Time{})
		if !recorded {
			before = missingFrom(ship.Packages(dir, o.CreatedAt), now)
		}
		if added := missingFrom(before, now); len(added) > 0 {
			changes = append(changes, "installed "+strings.ReplaceAll(ship.List(added), "# conda: ", ""))
		} else if removed := missingFrom(now, before); len(removed) > 0 {
			changes = append(changes, "removed "+strings.ReplaceAll(ship.List(removed), "# conda: ", ""))
		}
	}
	return changes
}

// missingFrom returns the packages that a list lacks.
func missingFrom(list, packages []string) (missing []string) {
	for _, p := range packages {
		if !slices.Contains(list, p) {
			missing = append(missing, p)
		}
	}
	return missing
}

// maxCompared is the number of requeued experiments that NoteRetried examines.
const maxCompared = 5

// NoteRetried says which code and environment requeued experiments use, and how the user's differ.
func NoteRetried(ctx context.Context, env *cli.Env, c *client.Client, ids []uint64) {
	seen := map[string]bool{}
	for _, id := range ids[:min(len(ids), maxCompared)] {
		o, err := readOriginal(ctx, env, c, id, nil)
		if err != nil || seen[o.setting()] {
			continue
		}
		seen[o.setting()] = true
		o.noteReuse(ctx, true, true, fmt.Sprintf("cvlab cancel %d; cvlab rerun %[1]d --current", id))
	}
}

// setting is equal for experiments with the same code and environment.
func (o *original) setting() string {
	return fmt.Sprintf("%q %q %q %v", o.Spec.Code, o.Spec.Environment, o.Spec.Image, o.Spec.Inputs)
}
