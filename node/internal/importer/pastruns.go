package importer

import (
	"context"
	"os"
	"path"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/kit"
	"github.com/deveronica/cvlab/ui/api"
)

// pastRun is a run that was made outside the cluster, in any of the formats that can be imported.
type pastRun struct {
	name   string // identifies it in the imported directory
	origin string // identifies it in the cluster; see fsm.Import
	// spec builds its submission, which takes too long for runs that are not imported.
	spec           func() fsm.Spec
	project        string
	config         string
	epochs         int // 0 if unknown
	parts          []pastPart
	size           int64
	started, ended time.Time
	class          fsm.Class
	message        string
	// export is set for a run that cvlab has exported.
	export *exportedRun
}

// pastPart holds the files of one attempt.
type pastPart struct {
	attempt int
	files   []pastFile
	records []pastFile // the log and the package list; those with the same target are concatenated
}

// count returns the number of files of a run.
func (r *pastRun) count() (files int) {
	for _, p := range r.parts {
		files += len(p.files)
	}
	return files
}

// pastFile is a file's path in the imported directory, and in the new run directory.
type pastFile struct {
	from, to         string
	api.ExportedFile // zero unless an export describes it
}

// findPastRuns returns the runs below root, and a message for everything that is skipped. A
// non-empty project replaces the runs' own. Unless it is an export, the directory is W&B's if W&B
// runs are at its top, or if it has no runs of cvlab-kit, whose runs may contain wandb directories.
func findPastRuns(ctx context.Context, root *os.Root, project string, now time.Time) (runs []*pastRun, problems []string, err error) {
	runs, problems = findExports(ctx, root, project)
	if len(runs)+len(problems) > 0 {
		return runs, problems, context.Cause(ctx)
	}
	w := &wandbTree{root: root, project: project, now: now}
	w.find(ctx, ".", 1)
	if len(w.files) > 0 {
		return w.runs(ctx)
	}
	tree, err := kit.ReadTree(root, now)
	if err != nil {
		return nil, nil, err
	}
	if len(tree.Runs) == 0 {
		w.problems = nil
		w.find(ctx, ".", maxWandbDepth)
		if len(w.files) > 0 {
			return w.runs(ctx)
		}
	}
	for _, r := range tree.Runs {
		if project != "" {
			r.Project = project
		}
		run := &pastRun{
			name: r.Name(), origin: r.Origin(), spec: r.Spec, project: r.Project, config: r.Config, epochs: r.Epochs,
			size: r.Size, started: r.StartedAt, ended: r.EndedAt, class: r.Class, message: r.Message,
		}
		part := pastPart{attempt: 1}
		for _, name := range r.Files {
			part.files = append(part.files, pastFile{from: name, to: path.Join("logs", name)})
		}
		run.parts = []pastPart{part}
		runs = append(runs, run)
	}
	return runs, tree.Problems, context.Cause(ctx)
}
