package results

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func getCommand(env *cli.Env) *cobra.Command {
	d := download{replacer: &replacer{ios: env.IO}}
	c := &cobra.Command{
		Use:   "get ID… [PATH] [-o DIR] | get [sweep:]ID:best [-o DIR]",
		Short: "Download a run's files",
		Long: `Download one file, one directory or all files that a run wrote. PATH is as its program wrote
it, as "cvlab files" lists it, or a pattern. It may also be a file of the shipped code.
Every source of "cvlab run --file" works too.

Each file appears only after it is complete and its checksum is verified. Rerun the command to resume
an interrupted download; files that are up to date are skipped. On a terminal, get asks before it
replaces a file with different content.

With a list, a range, a filter or a selector, each run gets a directory cvlab-ID of its own.`,
		Example: `  cvlab get 17                        # all that it wrote, into ./cvlab-17
  cvlab get 17 checkpoints -o /data   # one directory, as /data/checkpoints
  cvlab get 19-21 preds               # several runs, as ./cvlab-19/preds etc.
  cvlab get 17 checkpoints/last.pt    # one file, as ./last.pt
  cvlab get 17:best                   # its best checkpoint; 17:last is the last one
  cvlab get 17.2:best                 # that of the second training in the run
  cvlab get sweep:16:best             # that of the best run of a sweep`,
	}
	s := env.NewSelection(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		d.oneRank = cmd.Flags().Changed("rank")
		return d.runSelected(cmd, env, s, args)
	}
	c.Flags().BoolVarP(&d.replacer.yes, "yes", "y", false, "replace local files that differ without asking")
	runFlags(c, &d.query.Attempt, &d.query.Rank)
	c.Flags().Lookup("rank").Usage += " (default: all machines)"
	c.Flags().StringVarP(&d.dir, "output", "o", "", "destination directory (default: the current one, or ./cvlab-ID for all files)")
	c.Flags().BoolVar(&d.all, "all", false, allFilesUsage)
	return c
}

// listingHint says where to look for a missing file. One that a later attempt did not inherit is
// only in the attempt that wrote it.
func listingHint(ctx context.Context, c *client.Client, q client.FilesQuery) string {
	hint := fmt.Sprintf("List its files with: cvlab files %d", q.ID)
	if q.Attempt > 0 {
		return fmt.Sprintf("%s --attempt %d", hint, q.Attempt)
	}
	d, _ := c.Get(ctx, q.ID) // the hint is useful without it
	if len(d.Attempts) > 1 {
		hint += fmt.Sprintf("\nAn earlier attempt may have it: cvlab files %d --attempt %d", q.ID, d.Attempts[len(d.Attempts)-2].Number)
	}
	if d.Spec.Nodes > 1 && q.Rank == 0 {
		hint += "\nAnother of its machines may have it: add --rank 1"
	}
	return hint
}

// get fetches the file or directory wanted ("" is all) into a directory, which nothing leaves.
// It returns errNoSuchFile if the attempt has nothing at that path.
func (d download) get(ctx context.Context, ios *term.IO, c *client.Client, wanted string) error {
	q, dir := d.query, d.dir
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("create the directory: %w", err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("open the directory: %w", err)
	}
	defer root.Close()
	g := &getter{client: c, query: q, into: root, replacer: d.replacer, bar: term.NewTransfer(ios.Stderr, "Downloading", 0)}
	defer g.bar.Clear()
	t := &treeDownload{getter: g, wanted: wanted, source: wanted, withAuxiliary: d.all, claimed: map[string]bool{}}
	if err := t.fetchRank(ctx); err != nil {
		return err
	}
	if !d.oneRank {
		if err := t.fetchOtherRanks(ctx, ios); err != nil {
			return err
		}
	}
	// An image inside a TensorBoard event file is not in the listing.
	if g.got+g.had+g.kept == 0 && strings.Contains(path.Base(path.Dir(wanted)), ".tfevents.") {
		if err := g.file(ctx, api.RunFile{Path: wanted, Size: -1}, path.Base(wanted)); err != nil {
			return fmt.Errorf("%s: %w", term.Plain(wanted), err)
		}
	}
	if t.outdated != "" && len(t.claimed) > 0 {
		g.bar.Clear()
		fmt.Fprintf(ios.Stderr, "warning: %s\n", term.Plain(t.outdated))
	}
	return d.report(ios, g, t.absent, wanted)
}

// report prints the result of a download, or returns what is missing.
func (d download) report(ios *term.IO, g *getter, absent api.RunFiles, wanted string) error {
	dir := d.dir
	g.bar.Clear()
	if len(absent.Missing) > 0 {
		have := g.got + g.had
		return fmt.Errorf("downloaded %d of %s to %s\n%s", have, term.Count(have+len(absent.Missing), "file"), dir, describeMissing(absent))
	}
	if g.kept > 0 {
		return g.keptError(dir)
	}
	if g.got+g.had == 0 {
		if wanted == "" {
			return fmt.Errorf("run %d has no files yet", d.query.ID)
		}
		return errNoSuchFile
	}
	if wanted == "" {
		noteEnvironments(ios, g.environments)
		noteAuxiliary(ios, g.skipped)
	}
	if g.passed > 0 && wanted == "" {
		fmt.Fprintf(ios.Stderr, "Skipped %d pipes, devices or links that leave the run\n", g.passed)
	}
	answer := map[string]any{"directory": dir, "fetched": g.got, "already_there": g.had, "bytes": g.bytes}
	text := fmt.Sprintf("%s in %s, %s downloaded", term.Count(g.got+g.had, "file"), dir, term.Size(uint64(g.bytes)))
	if g.had > 0 {
		text += fmt.Sprintf("; %d already up to date", g.had)
	}
	return ios.Done(answer, "%s", text)
}

// placed reports whether a file is at or below source, and returns the name that cp would give it.
// wanted is the user's name for source.
func placed(file, source, wanted string) (name string, ok bool) {
	switch {
	case wanted == "" || wanted == ".":
		return file, true
	case subpath.Within(file, source):
		return path.Base(wanted) + strings.TrimPrefix(file, source), true
	}
	return "", false
}

// getter fetches the files of one attempt.
type getter struct {
	client   *client.Client
	query    client.FilesQuery
	into     *os.Root
	bar      *term.Transfer
	replacer *replacer
	kept     int // local files that the user chose not to replace
	got, had int
	bytes    int64 // fetched
	passed   int
	skipped  int // auxiliary files

	environments []string // that the listing leaves out
	restarted    int      // of the file in hand
}

// How stubborn a transfer is: how often it may begin anew because the file has changed, and how long it may fail without a new byte.
const (
	mostRestarts = 5
	mostSilence  = time.Minute
)

var errUnsteady = errors.New("the file changes faster than it can be downloaded; retry after the run has finished")

// file fetches one file through a temporary name, which is the same each time, so that a later call goes on with it.
func (g *getter) file(ctx context.Context, f api.RunFile, name string) error {
	if !fs.ValidPath(name) {
		return errors.New("the server returned a path outside the destination directory")
	}
	name = localName(name)
	if same, err := g.sameAs(ctx, f, name); same || err != nil {
		g.had++
		g.bar.Skip(f.Size)
		return err
	}
	if allowed, err := g.mayWrite(ctx, name); !allowed {
		g.bar.Skip(f.Size)
		return err
	}
	if err := g.into.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	hash := sha256.Sum256([]byte(fmt.Sprint(g.query.ID, " ", g.query.Attempt, " ", g.query.Rank, " ", f.Path)))
	part := path.Join(path.Dir(name), api.PartialPrefix+hex.EncodeToString(hash[:8]))
	out, err := g.into.OpenFile(part, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return err
	}
	defer out.Close()
	if info, err := out.Stat(); err == nil {
		g.bar.Skip(info.Size()) // from an interrupted download
	}
	if err := g.fill(ctx, f.Path, out); err != nil {
		return err
	}
	if err := errors.Join(out.Sync(), g.into.Chtimes(part, f.ModifiedAt, f.ModifiedAt)); err != nil {
		return err
	}
	g.got++
	return g.into.Rename(part, name)
}

// sameAs says whether the file is here already, byte by byte.
func (g *getter) sameAs(ctx context.Context, f api.RunFile, name string) (bool, error) {
	info, err := g.into.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case !info.Mode().IsRegular():
		return false, fmt.Errorf("%s exists and is not a regular file", term.Plain(name))
	case info.Size() != f.Size:
		return false, nil
	}
	have, err := g.into.Open(name)
	if err != nil {
		return false, err
	}
	defer have.Close()
	good, err := g.verified(ctx, f.Path, have, f.Size)
	return good == f.Size, err
}

// fill brings the part file to the size and content that the file has now.
func (g *getter) fill(ctx context.Context, file string, out *os.File) error {
	g.restarted = 0
	last := time.Now()
	for {
		have, err := out.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
		size, err := g.more(ctx, file, out, have)
		if now, _ := out.Seek(0, io.SeekEnd); now > have {
			last = time.Now()
		}
		if err != nil {
			if time.Since(last) > mostSilence || !brokenOff(err) || backoff.Sleep(ctx, 100*time.Millisecond) != nil {
				return err
			}
			continue // with the bytes that have come
		}
		good, err := g.verified(ctx, file, out, size)
		if err != nil {
			return err
		}
		if err := out.Truncate(good); err != nil || good == size {
			return err
		}
		if g.restarted++; g.restarted > mostRestarts {
			return errUnsteady
		}
	}
}

// brokenOff says whether another try may help: the connection broke, or nobody could answer now.
func brokenOff(err error) bool {
	no, ok := errors.AsType[*api.Error](err)
	return !ok && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, errWrite) || ok && no.Status == http.StatusServiceUnavailable
}

var errWrite = errors.New("cannot write the file")

// more appends what comes after the bytes that are there, and gives the size of the whole.
func (g *getter) more(ctx context.Context, file string, out *os.File, have int64) (int64, error) {
	body, size, err := g.client.OpenFile(ctx, g.query, file, have)
	if no, ok := errors.AsType[*api.Error](err); ok && no.Status == http.StatusRequestedRangeNotSatisfiable && have > 0 {
		// All of it is here, or the file is shorter by now. Its last byte tells the size.
		if body, size, err = g.client.OpenFile(ctx, g.query, file, 0); err == nil {
			return min(size, have), errors.Join(body.Close(), out.Truncate(min(size, have)))
		}
	}
	if err != nil {
		return 0, err
	}
	defer body.Close()
	n, err := io.Copy(io.MultiWriter(writing{out}, g.bar), body)
	g.bytes += n
	return size, err
}

// writing tells errors of the disk from those of the connection.
type writing struct{ f *os.File }

// Write implements io.Writer.
func (w writing) Write(p []byte) (int, error) {
	n, err := w.f.Write(p)
	if err != nil {
		err = fmt.Errorf("%w: %w", errWrite, err)
	}
	return n, err
}

// verified compares checksums piece by piece with the machine on which the file lies, and gives how many bytes from the start are right.
func (g *getter) verified(ctx context.Context, file string, have *os.File, size int64) (int64, error) {
	for at := int64(0); at < size; {
		n := min(size-at, api.MaxSum)
		sum := sha256.New()
		if _, err := io.Copy(sum, io.NewSectionReader(have, at, n)); err != nil {
			return at, err
		}
		there, err := g.client.SumFile(ctx, g.query, file, at, n)
		if no, ok := errors.AsType[*api.Error](err); ok && no.Status == http.StatusConflict {
			return at, nil // it is shorter by now
		}
		if err != nil {
			return at, err
		}
		if !bytes.Equal(there, sum.Sum(nil)) {
			return at, nil
		}
		at += n
	}
	return size, nil
}
