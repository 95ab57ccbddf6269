package kit

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/worker"
)

// Copier attaches a snapshot of this machine's checkout and its environment to unfinished configs,
// so that machines without a checkout can run them too.
type Copier struct {
	Kit   worker.Kit
	Self  string
	State *fsm.State
	// Code stores a list of files of a directory as shipped code.
	Code func(ctx context.Context, dir string, files []string) (digest string, err error)
	// Environment checks that a user may read dir. It then takes their snapshot of environment,
	// unless that is "".
	Environment func(ctx context.Context, user, dir, environment string) (tree string, err error)
	Commit      func(context.Context, fsm.Entry) (fsm.Result, error)
	Logger      *slog.Logger

	tried map[uint64]time.Time // by batch
}

const (
	// copyAgain is the interval between tries for one batch. It is also how long a machine leaves a
	// batch to the machines before it.
	copyAgain = 2 * time.Minute
	// copyEvery bounds how often the queue is searched.
	copyEvery = time.Second
)

// Run copies the kit until ctx ends.
func (c *Copier) Run(ctx context.Context) error {
	for c.Kit.Dir != "" {
		changed := c.State.Changed()
		for _, b := range c.due(c.State.View(), time.Now()) {
			if err := c.copyFor(ctx, b); err != nil && ctx.Err() == nil {
				c.Logger.WarnContext(ctx, "cannot copy cvlab-kit to other machines; only those with a checkout run the experiment", "experiment", b.ID, "error", err)
			}
		}
		if err := backoff.Sleep(ctx, copyEvery); err != nil {
			return err
		}
		chans.WaitUpTo(ctx, changed, copyAgain)
	}
	<-ctx.Done()
	return ctx.Err()
}

// due returns the batches for which this machine should make a copy now.
func (c *Copier) due(v fsm.View, now time.Time) (batches []*fsm.Batch) {
	lacking := false
	first := true
	for n := range v.Nodes() {
		if state := n.KitState(); state == fsm.KitAbsent || state == fsm.KitBroken {
			lacking = lacking || (!n.Removed && !n.NoExec)
		}
		first = first && (n.Removed || !n.Kit || n.ID >= c.Self)
	}
	if self := v.Node(c.Self); self == nil || !self.Kit || !lacking {
		return nil
	}
	tried := map[uint64]time.Time{}
	for _, status := range []fsm.Status{fsm.Pending, fsm.Running} {
		for e := range v.ByStatus(status) {
			if _, seen := tried[e.Batch]; seen {
				continue
			}
			b := v.Batch(e.Batch)
			tried[b.ID] = c.tried[b.ID]
			wanted := b.Spec.UsesMachineKit() && b.Spec.Environment == "" && (first || now.Sub(e.CreatedAt) > copyAgain)
			if wanted && now.Sub(tried[b.ID]) > copyAgain {
				batches = append(batches, b)
				tried[b.ID] = now
			}
		}
	}
	c.tried = tried
	return batches
}

func (c *Copier) copyFor(ctx context.Context, b *fsm.Batch) error {
	environment, portable := c.Kit.Portable()
	var data []string
	entries, _ := os.ReadDir(filepath.Join(c.Kit.Dir, "data")) // most checkouts have none
	for _, e := range entries {
		data = append(data, e.Name())
	}
	if !portable || spec.ReadsKitData(&b.Spec, slices.DeleteFunc(data, func(name string) bool { return name[0] == '.' })) {
		return nil
	}
	tree, err := c.Environment(ctx, b.User, c.Kit.Dir, environment)
	if err != nil {
		return err
	}
	files, err := sources(os.DirFS(c.Kit.Dir))
	if err != nil {
		return err
	}
	code, err := c.Code(ctx, c.Kit.Dir, files)
	if err != nil {
		return err
	}
	r, err := c.Commit(ctx, fsm.Entry{By: c.Self, At: time.Now().UTC(), Command: &fsm.CopyKit{Batch: b.ID, Code: code, Tree: tree}})
	if err == nil && r.Refused() {
		err = &message.Error{Message: r.Message}
	}
	return err
}

// sources returns the files of a checkout that a training imports. Links, and files that only their
// owner may read, are left out, because the node reads with its own permissions.
func sources(checkout fs.FS) (files []string, err error) {
	err = fs.WalkDir(checkout, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		info, err := d.Info()
		inKit := subpath.Within(name, "cvlabkit") && d.Name() != "__pycache__" && d.Name()[0] != '.'
		switch {
		case err != nil:
			return err
		case d.IsDir() && !inKit:
			return fs.SkipDir
		case !inKit && path.Ext(name) != ".py":
			return nil
		case d.Type().IsRegular() && info.Mode()&0o044 != 0 && !credential.IsFile(name):
			files = append(files, name)
		}
		return nil
	})
	return files, err
}
