package runaccess

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/api"
)

// Code is one reader's view of a snapshot of shipped code.
type Code struct {
	// Snapshot lacks the files that the reader may not read. Its patch and its checksums are those of
	// the unmasked files, so only the result of Describe may be shown.
	Snapshot *api.CodeSnapshot
	// Borrowed is set if the code is another user's, and the reader is no administrator.
	Borrowed bool

	gate    *Gate
	digest  string
	shipped *shipped
	mask    credential.Mask
	denied  []string
}

// Code returns a snapshot if the reader may read it. Knowing its digest is not enough. The error
// wraps fs.ErrNotExist if no node has it, or if the reader sees no run that uses it.
func (f Files) Code(ctx context.Context, digest string) (*Code, error) {
	snapshot, err := f.gate.shipped.store.Snapshot(ctx, digest)
	if err != nil {
		return nil, err
	}
	c := &Code{Snapshot: snapshot, gate: f.gate, digest: digest}
	if f.admin || snapshot.Owner == f.user {
		return c, nil
	}
	v := f.gate.view()
	batches := v.BatchesOfCode(digest)
	author := authorOf(snapshot.Owner, batches)
	if author == f.user || author == "" {
		return c, nil
	}
	if !readsSnapshot(v, f.user, author, batches) {
		if seen := v.For(f.user).BatchesOfCode(digest); len(seen) > 0 {
			i := max(0, slices.IndexFunc(seen, func(b *fsm.Batch) bool { return b.User == author }))
			return nil, errCodePrivate(v, v.Experiment(seen[i].ID), author)
		}
		return nil, fmt.Errorf("open code %.80q: %w", digest, fs.ErrNotExist)
	}
	c.Borrowed = true
	if c.shipped, err = f.gate.shipped.get(digest); err != nil {
		return nil, err
	}
	secrets := slices.Clone(c.shipped.secrets)
	for _, b := range batches {
		if b.User != author {
			continue
		}
		e := v.Experiment(b.ID)
		m, err := f.gate.masks.of(v, e, false)
		if err != nil {
			return nil, err
		}
		if withheld(v, e, m.lost).Code {
			return nil, errWithheld(e)
		}
		secrets = append(secrets, m.values...)
	}
	c.mask = f.gate.masks.mask(secrets).WithKeys()
	c.Snapshot = new(*snapshot)
	c.Snapshot.Owner = ""
	c.Snapshot.Files = slices.DeleteFunc(slices.Clone(snapshot.Files), func(x api.CodeFile) bool {
		isDenied := c.shipped.files[x.Path] || c.mask.ForBinary().Contains([]byte(x.Path+"\x00"+x.Link))
		if isDenied {
			c.denied = append(c.denied, c.mask.Text(x.Path))
		}
		return isDenied
	})
	return c, nil
}

// authorOf returns the user who has shipped a snapshot, or "". A snapshot of a release may have no
// owner, and then belongs to its first user.
func authorOf(owner string, batches []*fsm.Batch) string {
	if owner == "" && len(batches) > 0 {
		return batches[0].User
	}
	return owner
}

// readsSnapshot reports whether a user may read the snapshot of some batches. Those who have rerun it
// keep it, but only its author can share it.
func readsSnapshot(v fsm.View, user, author string, batches []*fsm.Batch) bool {
	return slices.ContainsFunc(batches, func(b *fsm.Batch) bool {
		return b.User == user || ((b.User == author || b.Spec.KitCopy) && v.ReadsCode(user, b))
	})
}

func errCodePrivate(v fsm.View, e *fsm.Experiment, author string) error {
	if v.Removed(author) || author != e.User {
		return message.Err("api.code_closed", "user", author).Because(ErrDenied)
	}
	return message.Err("api.code_not_shared", "user", author, "project", cmdline.ShellWord(e.Project)).Because(ErrDenied)
}

// CheckCode returns an error unless the reader may read the script and the other inputs of a run.
func (f Files) CheckCode(e *fsm.Experiment) error {
	v := f.gate.view()
	switch {
	case f.admin || v.ReadsCode(f.user, v.Batch(e.Batch)):
		return nil
	case v.For(f.user).Hides(e.ID):
		return errRunPrivate(e)
	}
	return errCodePrivate(v, e, e.User)
}

// Open returns the content of a file, masked unless the code is the reader's own.
func (c *Code) Open(ctx context.Context, f api.CodeFile) (io.ReadCloser, error) {
	if !c.Borrowed || f.Size > maxMasked {
		return c.gate.shipped.store.File(ctx, c.digest, f.Path)
	}
	text, err := c.masked(ctx, f)
	return io.NopCloser(bytes.NewReader(text)), err
}

func (c *Code) masked(ctx context.Context, f api.CodeFile) ([]byte, error) {
	text, err := c.gate.shipped.content(ctx, c.digest, f)
	mask := c.mask
	switch {
	case isBinary(text):
		mask = mask.ForBinary()
	case path.Ext(f.Path) == ".py":
		mask = mask.ForPython()
	}
	mask.InPlaceFinal(text)
	return text, err
}

// description is the result of Describe for a mask.
type description struct {
	mask     credential.Mask
	snapshot *api.CodeSnapshot
	changed  []string
}

// Describe returns the snapshot as Open provides it, and the paths of the files that it lacks or
// masks. It reads all files of borrowed code.
func (c *Code) Describe(ctx context.Context) (snapshot *api.CodeSnapshot, changed []string, err error) {
	if !c.Borrowed {
		return c.Snapshot, nil, nil
	}
	if d := c.shipped.last.Load(); d != nil && d.mask == c.mask {
		return d.snapshot, d.changed, nil
	}
	snapshot = new(*c.Snapshot)
	changed = slices.Clone(c.denied)
	snapshot.Files = slices.Clone(snapshot.Files)
	for i, f := range snapshot.Files {
		if f.Size == 0 || f.Size > maxMasked {
			continue
		}
		text, err := c.masked(ctx, f)
		if err != nil {
			return nil, nil, err
		}
		if sum := fmt.Sprintf("%x", sha256.Sum256(text)); sum != f.SHA256 {
			snapshot.Files[i].SHA256 = sum
			changed = append(changed, f.Path)
		}
	}
	snapshot.Diff = c.mask.Text(credential.WithoutFiles(snapshot.Diff, func(name, _ string) bool { return c.shipped.files[name] || credential.IsFile(name) }))
	if len(changed) > 0 || snapshot.Diff != c.Snapshot.Diff { // git's objects are compressed, and cannot be masked
		snapshot.Files = slices.DeleteFunc(snapshot.Files, func(f api.CodeFile) bool { return strings.HasPrefix(f.Path, codepath.GitDir+"/") })
	}
	c.shipped.last.Store(&description{c.mask, snapshot, changed})
	return snapshot, changed, nil
}
