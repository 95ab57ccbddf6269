package results

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func exportCommand(env *cli.Env) *cobra.Command {
	var dir string
	var all bool
	c := &cobra.Command{
		Use:   "export PROJECT… -o DIR | export --all -o DIR",
		Short: "Save finished runs as plain directories, such as on a NAS",
		Long: `Write each finished run to DIR/PROJECT/RUN: its record, config, command, code, package list, log,
metrics and files. The directories are useful without cvlab, and "cvlab project import DIR" reads
them into any cluster. You get what you may read, masked as everywhere else, and only your
account can open it.

Repeat the command to add new runs or to resume after an interruption. It deletes nothing, so the
export also retains the files that were deleted in the cluster. It exits with 1 if files are
missing, and lists them in the run's MISSING.txt.`,
		Example: `  cvlab project export digits -o ~/thesis
  cvlab project export --all -o /mnt/nas/cvlab`,
		RunE: env.Connected(func(ctx context.Context, c *client.Client, projects []string) error {
			if all == (len(projects) > 0) {
				return exitcode.Usagef("Specify either projects or --all. List projects with: cvlab project list")
			}
			if all {
				projects = []string{""}
			}
			return export(ctx, env.IO, c, projects, dir)
		}),
	}
	c.Flags().StringVarP(&dir, "output", "o", "cvlab-export", "destination directory")
	c.Flags().BoolVar(&all, "all", false, "export all projects that you may read")
	return c
}

// exportSummary is the result of an export.
type exportSummary struct {
	Directory string `json:"directory"`
	Exported  int    `json:"exported"`
	UpToDate  int    `json:"up_to_date"`
	// Unfinished runs are left for a later export.
	Unfinished int      `json:"unfinished"`
	Incomplete []uint64 `json:"incomplete"`
	Bytes      int64    `json:"bytes"`
}

func export(ctx context.Context, ios *term.IO, c *client.Client, projects []string, dir string) error {
	sum := exportSummary{Directory: dir, Incomplete: []uint64{}}
	list, unfinished, err := finishedRuns(ctx, c, projects)
	if err != nil {
		return err
	}
	// The files are not masked for their owner, so other accounts must not read them by default.
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create the directory: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("open the directory: %w", err)
	}
	defer root.Close()
	x := &exporter{client: c, root: root, bar: term.NewTransfer(ios.Stderr, "Exporting", 0), code: map[string]string{}}
	defer x.bar.Clear()
	for _, e := range list {
		changed, missing, err := x.run(ctx, e)
		switch {
		case isUnstorable(err): // the name of its project
			sum.Incomplete = append(sum.Incomplete, e.ID)
			x.bar.Clear()
			fmt.Fprintf(ios.Stderr, "Run %d is unstorable: %s\n", e.ID, term.Plain(err.Error()))
		case err != nil:
			return fmt.Errorf("export run %d: %w\nRepeat the command to resume", e.ID, err)
		case missing != "":
			sum.Incomplete = append(sum.Incomplete, e.ID)
			x.bar.Clear()
			fmt.Fprintf(ios.Stderr, "Run %d is incomplete; see %s\n", e.ID, term.Plain(filepath.Join(dir, missing)))
		case changed:
			sum.Exported++
		default:
			sum.UpToDate++
		}
	}
	x.bar.Clear()
	if x.exposed {
		fmt.Fprintf(ios.Stderr, "warning: %s does not keep private permissions, and the export may contain secrets\n"+
			"         Restrict who can read it in the options of its mount or share\n", dir)
	}
	sum.Unfinished = unfinished
	sum.Bytes = x.bytes
	text := fmt.Sprintf("Exported %s to %s (%s downloaded); %d already up to date", term.Count(sum.Exported, "run"), dir, term.Size(uint64(x.bytes)), sum.UpToDate)
	if unfinished > 0 {
		text += fmt.Sprintf(", %d not finished yet", unfinished)
	}
	if err := ios.Done(sum, "%s", text); err != nil || len(sum.Incomplete) == 0 {
		return err
	}
	return fmt.Errorf("files are missing from runs %s\nIf a machine is offline, repeat the command when it is back. Export unstorable files to another file system", display.Ranges(sum.Incomplete))
}

// finishedRuns returns the readable runs of some projects that have started and finished, oldest
// first, and the number of those that have yet to finish. The project "" stands for all.
func finishedRuns(ctx context.Context, c *client.Client, projects []string) (list []api.Experiment, unfinished int, err error) {
	for _, project := range projects {
		q := api.QueueQuery{Project: project, Limit: 1000}
		readable := 0
		for more := true; more; more = q.Cursor != "" {
			page, err := c.Queue(ctx, q)
			if err != nil {
				return nil, 0, err
			}
			for _, e := range page.Experiments {
				if e.Hidden {
					continue
				}
				readable++
				if !e.Status.Ended() {
					unfinished++
				} else if e.StartedAt != nil {
					list = append(list, api.Experiment{ID: e.ID, Index: e.Index, CreatedAt: e.CreatedAt}) // all that the export needs
				}
			}
			q.Cursor = page.Next
		}
		if readable == 0 && project != "" {
			return nil, 0, fmt.Errorf("project %q does not exist, or you may not read it\nList projects with: cvlab project list", project)
		}
	}
	slices.SortFunc(list, func(a, b api.Experiment) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(list, func(a, b api.Experiment) bool { return a.ID == b.ID }), unfinished, nil
}
