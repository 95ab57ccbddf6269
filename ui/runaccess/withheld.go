package runaccess

import (
	"bufio"
	"context"
	"io"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// withheld returns what other users must not read of a run, because the cluster cannot mask its
// secrets. That is everything, unless an export has said where they are.
func withheld(v fsm.View, e *fsm.Experiment, lost []*fsm.Secret) fsm.Withheld {
	received := func(s *fsm.Secret) bool {
		for a := range v.Attempts(e.ID) {
			if a.Token.Index < s.Retired && (a.EndIndex == 0 || a.EndIndex > s.Index) {
				return true
			}
		}
		return false
	}
	lostInBackup := func(e *fsm.Experiment) bool { return len(v.Batch(e.Batch).Removed) > 0 }
	switch {
	case !api.FromExport(e) && !slices.ContainsFunc(lost, received) && !slices.ContainsFunc(withOwnSources(v, e), lostInBackup):
		return fsm.Withheld{}
	case e.Withheld != nil:
		return *e.Withheld
	}
	return fsm.Withheld{Output: true, Code: true, AllFiles: true}
}

func (g *grant) withholds(o origin) bool {
	w := withheld(g.view, o.experiment, g.lost)
	if isOutput(o.name) {
		return w.Output
	}
	return w.HasFile(o.name)
}

func errWithheld(e *fsm.Experiment) error {
	return message.Err("import.withheld", "experiment", e.ID, "user", e.User).Because(ErrDenied)
}

// SharesCode reports whether the code of a run, as the reader gets it, has none of the secrets that
// only this cluster knows.
func (c *Code) SharesCode(ctx context.Context, e *fsm.Experiment) bool {
	v := c.gate.view()
	m, err := c.gate.masks.of(v, e, false)
	if err != nil || withheld(v, e, m.lost).Code {
		return false
	}
	if c.Borrowed || m.Credentials.Reach() == 0 {
		return true
	}
	hasSecret := func(f api.CodeFile) bool {
		if named := m.Credentials.Contains([]byte(f.Path + "\n" + f.Link)); named || f.Link != "" {
			return named
		}
		content, err := c.Open(ctx, f)
		if err != nil {
			return true
		}
		defer content.Close()
		return !isClean(content, f.Size, m.Credentials)
	}
	return !m.Credentials.Contains([]byte(c.Snapshot.Diff)) && !slices.ContainsFunc(c.Snapshot.Files, hasSecret)
}

func (g *grant) allowsLink(name, target string) bool {
	return g.check(name) == nil && !g.binary.Contains([]byte(target))
}

// Shares reports whether every reader of the project may see a file as f reads it, or else a link
// with a target. If the run has secrets, it reads the whole file.
func (f Files) Shares(ctx context.Context, run runs.Ref, name, target string) bool {
	g, err := Files{gate: f.gate, kind: projectReader}.grant(run.Experiment)
	if err != nil || !g.allowsLink(name, target) {
		return false
	}
	if target != "" || g.text.Reach() == 0 {
		return true
	}
	file, err := f.Open(ctx, run, name)
	if err != nil {
		return false
	}
	defer file.Close()
	masked, err := g.inspect(run, name, file)
	return err == nil && ctx.Err() == nil && isClean(file, file.Size, masked.mask)
}

// isClean reports whether a file could be read, and contains nothing that a mask hides.
func isClean(file io.Reader, size int64, mask credential.Mask) bool {
	if mask.Reach() == 0 {
		return true
	}
	in := bufio.NewReaderSize(file, int(min(size, readAhead))+mask.Reach())
	for ; size > 0; size -= readAhead {
		text, err := in.Peek(int(min(size, int64(in.Size()))))
		if err != nil || mask.Contains(text) {
			return false
		}
		_, _ = in.Discard(min(len(text), readAhead)) // it is buffered
	}
	return true
}
