package results

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/ship"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// download holds the flags of cvlab get.
type download struct {
	query client.FilesQuery
	dir   string
	all   bool
	// oneRank is set by --rank. Otherwise a directory gets the files of all machines of the run.
	oneRank bool

	replacer *replacer
}

var errNoSuchFile = errors.New("no such file or directory")

// run downloads what the arguments name: ID, ID PATH, or a source as in --file.
func (d download) run(ctx context.Context, env *cli.Env, args []string) error {
	source, err := env.ResolveSource(ctx, args[0])
	if err != nil {
		return err
	}
	var wanted string
	switch run := strings.TrimPrefix(source, spec.BestRun); {
	case len(args) == 2 && strings.ContainsAny(run, ":/"):
		return exitcode.Usagef("%s already names a file. For a destination, use: -o %s", args[0], cmdline.ShellWord(args[1]))
	case len(args) == 2 && (args[1] == ":best" || args[1] == ":last"):
		source += args[1]
	case len(args) == 2 && run != source:
		source += "/" + args[1]
	case len(args) == 2:
		wanted = path.Clean(args[1])
	}
	c, err := env.ConnectAll(ctx)
	if err != nil {
		return err
	}
	if strings.ContainsAny(source, ":/") {
		f, err := spec.ParseSource(source)
		if err != nil {
			return exitcode.Usagef("%w. Use a form such as 17:best, 17:last, sweep:17:best or 17/PATH", err)
		}
		if f.BestRun || f.Path == "" {
			return d.getChosen(ctx, env.IO, c, source)
		}
		d.query.ID = f.Experiment
		wanted = f.Path
	} else if d.query.ID, err = cli.ParseID(source); err != nil {
		return err
	}
	if wanted == "" || wanted == "." {
		d.dir = cmp.Or(d.dir, fmt.Sprintf("cvlab-%d", d.query.ID))
		return d.get(ctx, env.IO, c, "")
	}
	d.dir = cmp.Or(d.dir, ".")
	// For other paths, releases have ignored this ending.
	if runs.InDataset(wanted) && strings.HasSuffix(args[len(args)-1], "/.") {
		if err := d.getWrites(ctx, env.IO, c, wanted); !errors.Is(err, errNoSuchFile) {
			return err
		}
	}
	return d.getPath(ctx, env.IO, c, wanted)
}

// getChosen downloads the file that the server chooses for a source.
func (d download) getChosen(ctx context.Context, ios *term.IO, c *client.Client, source string) error {
	if d.query.Attempt+d.query.Rank > 0 {
		return exitcode.Usagef("%s selects the attempt itself. Remove --attempt and --rank, or name a path", source)
	}
	found, err := c.Locate(ctx, source)
	if err != nil {
		return err
	}
	fmt.Fprintf(ios.Stderr, "file: %s\n", term.Plain(fmt.Sprintf("%d/%s (%s)", found.Experiment, found.Path, found.Reason)))
	d.query = client.FilesQuery{ID: found.Experiment, Attempt: found.Attempt}
	d.dir = cmp.Or(d.dir, ".")
	if err := d.get(ctx, ios, c, found.Path); !errors.Is(err, errNoSuchFile) {
		return err
	}
	return d.notFound(ctx, c, found.Path)
}

// getPath downloads a path as it is listed or as the program wrote it, or else the shipped file
// or the only match for it.
func (d download) getPath(ctx context.Context, ios *term.IO, c *client.Client, wanted string) error {
	if _, below, ok := strings.Cut(wanted, fmt.Sprintf("/runs/%d/work/", d.query.ID)); ok && path.IsAbs(wanted) {
		wanted = below
	}
	run, _ := c.Get(ctx, d.query.ID) // the listing reports an error
	var code api.CodeSnapshot
	var codeErr error
	origin := pathref.Origin{}
	if run.Spec.Code != "" {
		code, codeErr = client.Get[api.CodeSnapshot](ctx, c, api.CodePath+"/"+run.Spec.Code, nil)
		origin = ship.OriginOf(code)
	}
	spellings := origin.Spellings(wanted)
	if len(spellings) == 0 || path.IsAbs(wanted) {
		return exitcode.Usagef("Invalid path %q: expected a path inside the run directory. List files with: cvlab files %d", wanted, d.query.ID)
	}
	for _, name := range spellings {
		if err := d.get(ctx, ios, c, name); !errors.Is(err, errNoSuchFile) {
			return err
		}
	}
	for _, name := range spellings {
		if err := d.getShipped(ctx, ios, c, run.Spec.Code, code.Files, name); !errors.Is(err, errNoSuchFile) {
			return err
		}
	}
	if !fs.ValidPath(wanted) {
		return errors.Join(d.notFound(ctx, c, wanted), codeErr)
	}
	found, err := c.Locate(ctx, fmt.Sprintf("%d/%s", d.query.ID, wanted))
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Status == http.StatusForbidden {
		return err
	}
	switch api.CauseOf(err) {
	case api.CauseAmbiguousFile, api.CauseCheckpointDeleted:
		return err
	}
	if found.Path != "" {
		if err := d.get(ctx, ios, c, found.Path); !errors.Is(err, errNoSuchFile) {
			fmt.Fprintf(ios.Stderr, "file: %s\n", term.Plain(found.Path))
			return err
		}
	}
	return errors.Join(d.notFound(ctx, c, wanted), codeErr)
}

func (d download) notFound(ctx context.Context, c *client.Client, name string) error {
	return fmt.Errorf("run %d has no file or directory %s\n%s", d.query.ID, term.Plain(name), listingHint(ctx, c, d.query))
}
