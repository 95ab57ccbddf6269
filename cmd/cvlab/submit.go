package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

type submitFlags struct {
	request                   spec.Request
	with                      []string
	noCode                    bool
	fill, follow, dryRun, yes bool
}

func (p *program) runCommand() *cobra.Command {
	f := &submitFlags{}
	c := &cobra.Command{
		Use:   "run FILE.yaml | run [flags] -- CMD ARG…",
		Short: "Submit an experiment, or a sweep of them",
		Example: `  cvlab run config.yaml                        a cvlab-kit config; lists in it are swept
  cvlab run config.yaml --set lr='[0.1, 0.01]' sweep a key from here
  cvlab run --gpus 2 -- python train.py        any command
  cvlab run --nodes 2 --gpus 4 -- torchrun train.py    eight ranks that train one model on two machines
  cvlab run config.yaml --dry-run              show what would be made
  cvlab run config.yaml --follow               and show its output until it ends`,
		RunE: func(cmd *cobra.Command, args []string) error { return p.submit(cmd, f, args) },
	}
	flags := c.Flags()
	optionFlags(flags, &f.request)
	flags.StringVar(&f.request.Key, "key", "", "idempotency key; the same key never submits twice")
	flags.BoolVar(&f.noCode, "no-code", false, "ship no code")
	flags.StringArrayVar(&f.with, "with", nil, "file or directory that is shipped with the code although git ignores it; may be repeated")
	flags.BoolVar(&f.yes, "yes", false, "ask nothing: add them, however many, and whatever is wrong with them")
	flags.BoolVar(&f.fill, "fill", false, "add what the config's agent asks for and the config does not have")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show what would be made, and make nothing")
	flags.BoolVarP(&f.follow, "follow", "f", false, "show its output, and end with its exit code; of a sweep one after another")
	return c
}

func (p *program) submit(cmd *cobra.Command, f *submitFlags, args []string) error {
	request, err := p.request(cmd, f, args)
	if err != nil {
		return err
	}
	added, key, err := p.place(cmd.Context(), f, request)
	if err != nil || f.dryRun {
		return err
	}
	if err := p.printAdded(added, key); err != nil || !f.follow {
		return err
	}
	return p.followAll(cmd.Context(), added)
}

// place completes a request by what is here, ships the code and submits; a dry run shows what would be made. It gives the key, too.
func (p *program) place(ctx context.Context, f *submitFlags, request api.AddRequest) (added api.Added, key string, err error) {
	at := lookHere(request)
	code, err := p.codeDir(f, at)
	if err != nil {
		return added, "", err
	}
	p.surround(&request, f, at, code)
	c, err := p.connect()
	if err != nil {
		return added, "", err
	}
	if f.fill {
		if err := p.fill(ctx, c, &request); err != nil {
			return added, "", err
		}
	}
	if f.dryRun {
		return added, "", p.preview(ctx, c, request, code, at, f.with)
	}
	if code != "" {
		if request.Code, err = p.shipDir(ctx, c, code, at, f.with); err != nil {
			return added, "", err
		}
	}
	request.Followed = f.follow
	added, err = underKey(&request.Key, func() (api.Added, error) { return p.add(ctx, c, request, f.yes) })
	return added, request.Key, err
}

// submitted submits under a key and says what came of it.
func (p *program) submitted(key *string, submit func() (api.Added, error)) (api.Added, error) {
	added, err := underKey(key, submit)
	if err != nil {
		return added, err
	}
	return added, p.printAdded(added, *key)
}

// underKey submits under a key, which is made when nobody has given one.
func underKey(key *string, submit func() (api.Added, error)) (api.Added, error) {
	if *key == "" {
		*key = rand.Text()
	}
	added, err := submit()
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.OutcomeUnknown() {
		return added, &exitError{code: exitUnknown, err: fmt.Errorf("%w\nrepeat the same command with --key %s", err, *key)}
	}
	return added, err
}

// shipDir ships a directory with code and gives its digest.
func (p *program) shipDir(ctx context.Context, c *client.Client, dir string, h submittedCommand, with []string) (string, error) {
	s, err := p.snapshot(ctx, dir, h, with)
	if err != nil {
		return "", err
	}
	defer s.close()
	sent, err := c.ShipCode(ctx, s.CodeSnapshot, s.open)
	if err != nil {
		return "", fmt.Errorf("ship the code: %w", err)
	}
	if !p.json {
		fmt.Fprintf(p.stderr, "shipped %s: %s; %s were new\n", plain(dir), plain(s.Summary()), size(uint64(sent.Bytes)))
	}
	return sent.Digest, nil
}

// request completes what the flags say by what the arguments say.
func (p *program) request(cmd *cobra.Command, f *submitFlags, args []string) (api.AddRequest, error) {
	r := f.request
	r.Code = "" // it is shipped first
	if err := r.Check(); err != nil {
		return api.AddRequest{}, usage("%w", err)
	}
	var err error
	switch dash := cmd.ArgsLenAtDash(); {
	case dash == 0 && len(args) > 0:
		r.Command = args
	case dash < 0 && len(args) == 1:
		r.Config, err = p.readConfig(args[0])
	default:
		err = wants(cmd, "one FILE.yaml, or -- and a command: cvlab run -- python train.py")
	}
	return api.AddRequest(r), err
}

func (p *program) warn(list []api.Problem) {
	for _, w := range list {
		fmt.Fprintf(p.stderr, "warning: %s\n", plain(w.String()))
	}
}

func (p *program) printAdded(a api.Added, key string) error {
	if p.json {
		return p.printJSON(struct {
			api.Added
			Key string `json:"key"`
		}{a, key})
	}
	p.warn(a.Warnings)
	p.noteSecrets(a.Secrets)
	switch n := len(a.Experiments); {
	case n == 1:
		fmt.Fprintf(p.stdout, "experiment %d added to the queue: %s\n", a.Experiments[0].ID, plain(a.Experiments[0].Name))
		p.next("follow it with: cvlab logs -f %d", a.Experiments[0].ID)
	case n > 1:
		fmt.Fprintf(p.stdout, "experiments %d-%d added to the queue, %d of them\n", a.Experiments[0].ID, a.Experiments[n-1].ID, n)
		p.next("watch them with: cvlab queue")
	}
	return nil
}

// noteSecrets tells the submitter which stored secrets a submission receives.
func (p *program) noteSecrets(secrets []api.ReceivedSecret) {
	if len(secrets) > 0 {
		fmt.Fprintf(p.stderr, "secrets: %s\n", plain(api.SecretsText(secrets)))
	}
}

// add submits. What can never start, and at a terminal what is very much, is added only after a yes.
func (p *program) add(ctx context.Context, c *client.Client, r api.AddRequest, yes bool) (api.Added, error) {
	if !yes {
		r.Ask = api.AskMistakes
		if terminal(p.stdin) {
			r.Ask = api.AskAll
		}
	}
	added, err := c.Add(ctx, r)
	question, is := errors.AsType[*api.Error](err)
	if !is || question.Status != api.StatusAsk {
		return added, err
	}
	if !terminal(p.stdin) {
		return added, fmt.Errorf("%w\nnothing was added; to add it all the same: --yes", err)
	}
	if yes, err := p.agrees(ctx, plain(question.Error())+"\nAdd all of it to the queue?"); err != nil || !yes {
		return added, cmp.Or(err, error(&exitError{code: exitFailed, err: errors.New("nothing was added")}))
	}
	r.Ask = ""
	return c.Add(ctx, r)
}
