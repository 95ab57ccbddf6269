package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/results"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

type submitFlags struct {
	request                   spec.Request
	with                      []string
	noCode, noSnapshot        bool
	fill, follow, dryRun, yes bool
}

// mayAsk reports whether somebody answers the questions of a submission.
func (f *submitFlags) mayAsk(ios *term.IO) bool { return !f.yes && term.IsTerminal(ios.Stdin) }

func runCommand(env *cli.Env) *cobra.Command {
	f := &submitFlags{}
	c := &cobra.Command{
		Use:   "run FILE.yaml | run [flags] -- CMD ARG… | run --sbatch SCRIPT [ARG…]",
		Short: "Submit a run or a sweep",
		Example: `  cvlab run config.yaml                          # a cvlab-kit config; lists in it are swept
  cvlab run --gpus 2 -- python train.py          # any command
  cvlab run --set 'seed=[1,2,3]' -- python train.py {--seed}   # a sweep: one run for each value
  cvlab run config.yaml --set lr='[0.1, 0.01]'   # sweep a key of a config
  cvlab run --machines 2 --gpus 4 -- torchrun train.py   # one model, eight ranks, two machines
  cvlab run --file m.pt=sweep:17:best -- python eval.py m.pt   # evaluate a sweep's best checkpoint
  cvlab run --dataset pets -- python train.py    # a registered dataset, at data/pets
  cvlab run --python gpu1:~/envs/vision -- python train.py   # from a laptop
  cvlab run --sbatch job.sh                      # a Slurm job script
  cvlab run config.yaml --dry-run                # preview without submitting
  cvlab run config.yaml --follow                 # stream the output until it finishes`,
		RunE: func(cmd *cobra.Command, args []string) error { return runSubmit(env, cmd, f, args) },
	}
	c.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return cmp.Or(missingDashes(cmd.Flags().Args()), cli.FlagError(cmd, err))
	})
	flags := c.Flags()
	optionFlags(env, flags, &f.request)
	flags.StringVar(&f.request.Key, "key", "", "idempotency key; repeating a command with the same key submits only once")
	flags.BoolVar(&f.noCode, "no-code", false, "do not upload any code")
	flags.BoolVar(&f.noSnapshot, "no-snapshot", false, noSnapshotUsage)
	flags.StringArrayVar(&f.with, "with", nil, "upload this file or directory with the code even if git ignores it (repeatable)")
	flags.BoolVar(&f.yes, "yes", false, yesUsage)
	flags.BoolVar(&f.fill, "fill", false, "also add a csv logger if the config has none; required keys are always added")
	flags.BoolVar(&f.dryRun, "dry-run", false, "preview the runs without submitting them")
	flags.BoolVarP(&f.follow, "follow", "f", false, "stream the output and exit with the run's exit code; a sweep is shown one run at a time")
	return c
}

func runSubmit(env *cli.Env, cmd *cobra.Command, f *submitFlags, args []string) error {
	request, err := buildRequest(env.IO, cmd, f, args)
	if err != nil {
		return err
	}
	c, err := env.Connect()
	if err != nil {
		return err
	}
	p := newReport(env.IO, c)
	added, key, err := place(cmd.Context(), env, c, p, f, request)
	if err != nil || f.dryRun {
		return err
	}
	hintFiles(env.IO, request)
	hintSeeds(env.IO, request)
	if err := p.printAdded(added, key); err != nil || !f.follow {
		return err
	}
	return followAll(cmd.Context(), env, added)
}

// place completes a request by what is here, ships the code and submits; a dry run shows what would
// be made. It gives the key, too.
func place(ctx context.Context, env *cli.Env, c *client.Client, p *report, f *submitFlags, request api.AddRequest) (added api.Added, key string, err error) {
	if err := p.useDirectoryProject(&request); err != nil {
		return added, "", err
	}
	here := newCaller(ctx, env, c)
	at := here.usePixi(ctx, &request, f)
	code, err := codeDir(f, at)
	if err != nil {
		return added, "", err
	}
	if err := useDefault(ctx, c, &request, &at, code); err != nil {
		return added, "", err
	}
	addActiveEnvironment(&request, at, code)
	useProgramEnvironment(&request, at)
	passEnvironments(ctx, env, c, &request, at)
	environments := append(environmentsToSnapshot(f, request, at), kitEnvironments(f, at, code)...)
	here.passVariables(&request, at)
	here.warnUserSite(environments)
	here.warnDroppedHooks(&request, at, environments)
	suggestSbatch(env.IO, &request, at)
	u := newUpload(f, request, at, code)
	u.data = newDataSearch(ctx, env, c, &request, at)
	u.data.mayAsk = f.mayAsk(env.IO)
	u.data.onSources = func(sources []ship.Source) { here.noteVariables(&request, at, sources) }
	var shipped *ship.Snapshot
	// The server checks and completes a config by the kit that will read it, also for a preview.
	if !f.dryRun || (at.kit && code != "") {
		request.Code, shipped, err = shipDir(ctx, p, c, u)
	} else {
		_, err = previewUpload(ctx, p, u)
	}
	if err != nil {
		return added, "", err
	}
	u.data.complete(p, &request)
	if f.fill {
		if err := fill(ctx, env.IO, c, &request); err != nil {
			return added, "", err
		}
	}
	if f.dryRun {
		covered := previewSnapshots(ctx, env, c, environments)
		p.useInPlace(request, covered)
		made, err := c.Preview(ctx, withPending(request, covered))
		if err != nil {
			return added, "", err
		}
		return added, "", p.printPreview(made)
	}
	p.preview = func() (api.Preview, error) { return c.Preview(ctx, withPending(request, environments)) }
	covered, err := snapshotEnvironments(ctx, env, c, p, &request, environments, shipped)
	if err != nil {
		return added, "", err
	}
	if at.kit && len(covered) > 0 { // without a snapshot, machines run it in their own environment
		request.Environment = covered[0]
	}
	if _, _, copied := spec.EnvironmentSource(request.Environment); !copied {
		p.useInPlace(request, covered)
	}
	added, err = p.submitConfirmed(ctx, f, &request, func() (api.Added, error) { return c.Add(ctx, request) })
	return added, request.Key, err
}

// submit submits under a key and finishes the report.
func (p *report) submit(key *string, send func() (api.Added, error)) (api.Added, error) {
	added, err := cli.UnderKey(key, send)
	if err == nil {
		p.finish("Using", added)
	}
	return added, err
}

// shipDir ships the code of a submission and returns its digest and its closed snapshot. Both are
// empty if it has no code.
func shipDir(ctx context.Context, p *report, c *client.Client, u upload) (string, *ship.Snapshot, error) {
	s, dir, err := u.take(ctx, p.ios)
	if err != nil {
		return "", nil, err
	}
	notes := u.notes(s)
	if s == nil {
		p.notes(notes)
		return "", nil, nil
	}
	defer s.Close()
	p.notesOnce(notes)
	bar := term.NewTransfer(p.ios.Stderr, "Uploading code", 0)
	sent, err := c.ShipCodeWithProgress(ctx, s.CodeSnapshot, s.Open, bar.Set)
	bar.Clear()
	if err != nil {
		return "", nil, fmt.Errorf("upload the code: %w", err)
	}
	state := term.Size(uint64(sent.Bytes)) + " new"
	if p.repeated && len(notes) > 0 {
		state += ", " + term.Count(len(notes), "note") + " as before"
	}
	p.use("code %s (%s, %s)", dir, s.Summary(), state)
	return sent.Digest, s, nil
}

// buildRequest completes what the flags say by what the arguments say.
func buildRequest(ios *term.IO, cmd *cobra.Command, f *submitFlags, args []string) (api.AddRequest, error) {
	r := f.request
	r.Code = "" // it is shipped first
	if err := r.Check(); err != nil {
		return api.AddRequest{}, exitcode.Usagef("%w", err)
	}
	var err error
	request := api.AddRequest(r)
	switch dash := cmd.ArgsLenAtDash(); {
	case r.Sbatch:
		err = addJobScript(cmd.Context(), ios, &request, args, dash == 0)
	case dash == 0 && len(args) > 0:
		request.Command = args
		err = addStdin(cmd.Context(), ios, &request)
	case dash < 0 && len(args) == 1:
		request.Config, err = readConfig(ios, args[0])
		if args[0] == "-" && isScriptText(request.Config) {
			request.Script = request.Config
			request.Command = []string{stdinScript}
			request.Config = ""
		}
	case r.Resumable != nil && slices.ContainsFunc(args[:max(dash, min(len(args), 2))], isChoice):
		err = cli.UsageError(cmd, "--resumable takes its value after an equals sign, such as --resumable=false")
	case dash < 0 && missingDashes(args) != nil:
		err = missingDashes(args)
	default:
		err = cli.UsageError(cmd, "Expected one FILE.yaml, or -- followed by a command")
	}
	return request, err
}

// missingDashes returns an error if args begin with a program, which must follow "--".
func missingDashes(args []string) error {
	if len(args) == 0 || !slices.Contains(os.Args, args[0]) {
		return nil
	}
	_, err := exec.LookPath(args[0])
	if (err != nil && !cmdline.IsScript(args[0]) && !slices.ContainsFunc(args[1:], cmdline.IsScript)) || cmdline.IsConfig(args[0]) {
		return nil
	}
	words := []string{"cvlab"}
	for _, word := range slices.Insert(slices.Clone(os.Args), slices.Index(os.Args, args[0]), "--")[1:] {
		words = append(words, cmdline.ShellWord(word))
	}
	return exitcode.Usagef("Put -- before the command, and cvlab's own flags before that: %s", term.Plain(strings.Join(words, " ")))
}

func isChoice(word string) bool {
	_, err := api.ParseChoice(word)
	return err == nil
}

// followAll shows the output of what was submitted, of a sweep one after another, and ends with the
// first exit code that is not 0.
func followAll(ctx context.Context, env *cli.Env, a api.Added) error {
	if env.JSON { // what was submitted is all of the JSON, and a parser's
		beside := *env
		beside.IO = &term.IO{Stdin: env.Stdin, Stdout: env.Stderr, Stderr: env.Stderr, JSON: true}
		env = &beside
	}
	defer func() {
		if ctx.Err() == nil {
			return
		}
		var all []uint64
		for _, e := range a.Experiments {
			all = append(all, e.ID)
		}
		which := display.Ranges(all)
		fmt.Fprintf(env.Stderr, "\nStopped following run %s. To cancel it: cvlab cancel %s\n", which, strings.ReplaceAll(which, ", ", " "))
	}()
	c, err := env.ConnectAll(ctx)
	if err != nil {
		return err
	}
	if len(a.Experiments) == 1 {
		return results.Follow(ctx, env.IO, c, a.Experiments[0].ID, client.LogOptions{}, false)
	}
	code := 0
	failed := []uint64{}
	for _, e := range a.Experiments {
		fmt.Fprintf(env.Stderr, "==> run %d: %s <==\n", e.ID, term.Plain(display.Label(e)))
		err := results.Follow(ctx, env.IO, c, e.ID, client.LogOptions{}, false)
		ended, ok := errors.AsType[*exitcode.Error](err)
		if err != nil && !ok {
			return err
		}
		if ok {
			fmt.Fprintf(env.Stderr, "cvlab: %v\n", ended)
			failed = append(failed, e.ID)
			if code == 0 {
				code = ended.Code
			}
		}
	}
	if len(failed) == 0 {
		return nil
	}
	return &exitcode.Error{Code: code, Err: fmt.Errorf("%d of %d did not complete: %s", len(failed), len(a.Experiments), display.Ranges(failed))}
}
