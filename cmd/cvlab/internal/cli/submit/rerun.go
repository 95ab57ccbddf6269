package submit

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func rerunCommand(env *cli.Env) *cobra.Command {
	f := &submitFlags{}
	var current bool
	c := &cobra.Command{
		Use:   "rerun ID [flags] [-- CMD ARG…]",
		Short: "Submit a new run with the config and code of an earlier one",
		Long: `Submit a new run like an earlier one. Whatever you do not specify stays as in the original:
its command, config, options, code, environment and datasets.

The new run starts from the beginning. With --continue, it gets the files of the original and
resumes from its checkpoint, and its curves begin with those of the original.`,
		Example: `  cvlab rerun 17 --set lr=0.1                  # the same code with another value
  cvlab rerun 17 --continue --set epochs=200   # train for more epochs
  cvlab rerun 17 --current -f                  # after fixing the code or installing a package
  cvlab rerun 17 -- python train.py --lr 0.1   # another command`,
		Args: func(cmd *cobra.Command, args []string) error {
			if dash := cmd.ArgsLenAtDash(); dash > 0 {
				args = args[:dash]
			}
			return cmp.Or(missingDashes(args[min(1, len(args)):]), cli.ExactArgs(1, "run ID")(cmd, args))
		},
		RunE: env.WithID(func(cmd *cobra.Command, id uint64, args []string) error {
			f.request.Command = args[1:]
			return rerun(cmd.Context(), env, f, id, current)
		}),
	}
	c.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		args := cmd.Flags().Args()
		return cmp.Or(missingDashes(args[min(1, len(args)):]), cli.FlagError(cmd, err))
	})
	flags := c.Flags()
	optionFlags(env, flags, &f.request)
	defaults := regexp.MustCompile(` \((?:the )?default[^)]*\)`) // they are those of a new submission
	flags.VisitAll(func(flag *pflag.Flag) { flag.Usage = defaults.ReplaceAllString(flag.Usage, "") })
	flags.Lookup("code").Usage = "ship this directory in its current state instead of the original's code"
	flags.StringVar(&f.request.Key, "key", "", "idempotency key; repeating a command with the same key submits only once")
	flags.BoolVar(&current, "current", false, "use your current code and environment instead of the original's")
	flags.BoolVar(&f.yes, "yes", false, yesUsage)
	flags.BoolVar(&f.request.Continue, "continue", false, "resume from the original's checkpoint instead of starting from the beginning")
	flags.BoolVar(&f.dryRun, "dry-run", false, "preview the runs without submitting them")
	flags.BoolVarP(&f.follow, "follow", "f", false, "stream the output and exit with the run's exit code")
	return c
}

func rerun(ctx context.Context, env *cli.Env, f *submitFlags, id uint64, current bool) error {
	c, err := env.Connect()
	if err != nil {
		return err
	}
	o, err := readOriginal(ctx, env, c, id, f.request.Command)
	if err != nil {
		return err
	}
	p := newReport(env.IO, c)
	q := api.AddRequest(f.request)
	o.mayAsk = f.mayAsk(env.IO)
	if err := o.replaceSetting(ctx, p, &q, current, f.dryRun); err != nil {
		return err
	}
	if f.dryRun {
		made, err := c.PreviewRerun(ctx, id, api.RerunRequest(q))
		if err != nil {
			return err
		}
		return p.printPreview(made)
	}
	added, err := p.submitConfirmed(ctx, f, &q, func() (api.Added, error) { return c.Rerun(ctx, id, api.RerunRequest(q)) })
	if err != nil {
		return err
	}
	if err := p.printAdded(added, q.Key); err != nil {
		return err
	}
	if first := added.Experiments[0]; q.Name == "" && first.Name == o.Name && !env.JSON {
		env.Hint("Runs %d and %d are both named %s, so commands need their IDs. To give a rerun its own name, add --name.",
			o.ID, first.ID, term.Plain(cmdline.ShellWord(o.Name)))
	}
	if !f.follow {
		return nil
	}
	return followAll(ctx, env, added)
}

// RetryCurrent submits a rerun of each experiment with the options of q and the user's current code
// and environment. An experiment cannot change its own, since its earlier attempts ran with them.
func RetryCurrent(ctx context.Context, env *cli.Env, c *client.Client, ids []uint64, q api.AddRequest) error {
	p := newReport(env.IO, c)
	prepared := map[string]api.AddRequest{}
	var all api.Added
	for _, id := range ids {
		o, err := readOriginal(ctx, env, c, id, nil)
		if err != nil {
			return err
		}
		r, known := prepared[o.setting()]
		if !known {
			r = q
			if err := o.replaceSetting(ctx, p, &r, true, false); err != nil {
				return err
			}
			prepared[o.setting()] = r
		}
		added, err := p.submit(&r.Key, func() (api.Added, error) { return c.Rerun(ctx, id, api.RerunRequest(r)) })
		if err != nil {
			return fmt.Errorf("run %d: %w", id, err)
		}
		p.uses = nil
		all.Experiments = append(all.Experiments, added.Experiments...)
		if !env.JSON {
			fmt.Fprintf(env.Stdout, "run %d added to the queue in place of %d; it starts from the beginning\n", added.Experiments[0].ID, id)
		}
	}
	if env.JSON {
		return env.PrintJSON(all)
	}
	return nil
}

// replaceSetting ships the directory q.Code and, if current is set, whatever else the user's code
// and environment consist of. It completes q with them, and says what stays as in the original.
func (o *original) replaceSetting(ctx context.Context, p *report, q *api.AddRequest, current, dryRun bool) (err error) {
	u := o.upload(ctx, q, q.Code)
	if current && u.dir == "" {
		if u, err = o.currentUpload(ctx, q); err != nil {
			return err
		}
	}
	if current {
		here := newCaller(ctx, o.env, o.c)
		here.passVariables(q, o.command)
		u.data.onSources = func(sources []ship.Source) { here.noteVariables(q, o.command, sources) }
	}
	var shipped *ship.Snapshot
	if dryRun {
		q.Code = ""
		shipped, err = previewUpload(ctx, p, u)
	} else {
		q.Code, shipped, err = shipDir(ctx, p, o.c, u)
	}
	if err != nil {
		return err
	}
	if current || shipped != nil {
		o.complete(p, u, q)
	}
	var covered []string
	if current && q.Environment+q.Image == "" {
		dirs := o.currentEnvironments(ctx, q, u.dir)
		if dryRun {
			covered = previewSnapshots(ctx, o.env, o.c, dirs)
		} else if covered, err = snapshotEnvironments(ctx, o.env, o.c, p, q, dirs, shipped); err != nil {
			return err
		}
		p.useInPlace(*q, covered)
	}
	switch keeps := len(covered) == 0 && q.Environment+q.Image == ""; {
	case !current:
		o.noteReuse(ctx, shipped == nil, keeps, "add --current")
	case keeps && len(o.snapshots()) > 0:
		fmt.Fprintf(o.env.Stderr, "warning: using the environment of run %d, because this computer cannot take a new snapshot of it; to take one on a machine: --python MACHINE:%s\n",
			o.ID, term.Plain(cmdline.ShellWord(o.snapshots()[0])))
	}
	return nil
}

// currentUpload returns the upload of the directory from which the code was shipped or, without one
// on this computer, of what a new submission of the command would ship.
func (o *original) currentUpload(ctx context.Context, q *api.AddRequest) (upload, error) {
	if dir := o.codeDir(ctx); dir != "" {
		return o.upload(ctx, q, dir), nil
	}
	dir, err := codeDir(&submitFlags{}, o.command)
	if err == nil && dir == "" && o.Spec.Code != "" {
		err = exitcode.Usagef("Cannot find the code of run %d on this computer. Name its directory: cvlab rerun %[1]d --current --code DIR", o.ID)
	}
	u := o.upload(ctx, q, dir)
	u.fixed = len(u.former.Roots) > 0
	return u, err
}

// currentEnvironments selects the environment in q and returns the directories to snapshot: those
// that a new submission would use if the user has activated another one, and otherwise the
// original's.
func (o *original) currentEnvironments(ctx context.Context, q *api.AddRequest, code string) []string {
	h := o.command
	r := o.request
	old := o.snapshots()
	if o.Spec.Image != "" || (len(old) == 0 && o.Spec.Environment != "") { // it uses what the machines have
		return nil
	}
	if _, err := o.env.LocalNode(ctx, o.c); err != nil {
		defaults, _ := o.c.ProjectDefaults(ctx, o.Project) // the submission reports an error
		q.Environment = defaults.Environment
		return nil
	}
	if _, other := o.hasOtherEnvironment(); !other && (h.programEnvironment() == "" || slices.Contains(old, h.programEnvironment())) {
		dirs := slices.DeleteFunc(old, func(dir string) bool { return !isEnvironment(dir) })
		if slices.Contains(dirs, o.Spec.Environment) {
			q.Environment = o.Spec.Environment
		}
		return dirs
	}
	addActiveEnvironment(&r, h, code)
	useProgramEnvironment(&r, h)
	passEnvironments(ctx, o.env, o.c, &r, h)
	dirs := append(environmentsToSnapshot(&submitFlags{}, r, h), kitEnvironments(&submitFlags{}, h, code)...)
	q.Environment = r.Environment
	q.ActiveEnvironments = r.ActiveEnvironments
	if len(dirs) > 0 && (h.kit || o.Spec.Environment != "") { // or the original's would take precedence
		q.Environment = dirs[0]
	}
	return dirs
}
