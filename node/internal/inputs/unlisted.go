package inputs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/internal/unlisted"
	"github.com/deveronica/cvlab/ui/server"
)

const (
	// leastCompareTime is the time for which the data of a young attempt is compared.
	leastCompareTime = 3 * time.Second
	// refreshTime limits the reading of what has changed in a dataset's original.
	refreshTime = 10 * time.Minute
)

// Unlisted compares what an attempt has used besides its inputs with the submitting machine.
func (a *API) Unlisted(ctx context.Context, c unlisted.Check) (verdict unlisted.Verdict, _ error) {
	e := a.view().Experiment(c.Attempt.Experiment)
	s := a.view().Spec(e)
	var uses []unlisted.Use
	if err := a.examine(ctx, e.User, "reads of "+c.Attempt.Token.String(), func() { uses = c.Select() }); err != nil || len(uses) == 0 {
		return verdict, err
	}
	q := c.Question(e.User, s, uses)
	chosen, err := a.chooseOp().call(ctx, a.machine, s.Terminal.Node, probeTime, q)
	aside := chosen.Aside
	for _, d := range chosen.Follow {
		inside := slices.DeleteFunc(slices.Clone(uses), func(u unlisted.Use) bool { return !subpath.Within(u.Path, d.Path) })
		if slices.Contains(c.Equal, d.Path) || len(inside) == 0 {
			continue
		}
		hasOther := slices.ContainsFunc(inside, func(u unlisted.Use) bool { return !u.Absent || u.Created })
		if slices.ContainsFunc(inside, func(u unlisted.Use) bool { return u.InRun != "" }) {
			verdict.Differs = cmp.Or(verdict.Differs, d.Path)
			verdict.Follow = append(verdict.Follow, d)
			verdict.Reached = append(verdict.Reached, d.Path)
			verdict.IsTainted = verdict.IsTainted || hasOther
			continue
		}
		// A new attempt gets the data without holding a GPU, so a longer comparison would save nothing.
		request := digestRequest{User: e.User, Path: d.Path, Limit: max(leastCompareTime, inside[0].Age)}
		local := request
		local.Path = inside[0].Local(d.Path)
		isLeftover := slices.ContainsFunc(inside, func(u unlisted.Use) bool { return u.Leftover })
		download := slices.IndexFunc(inside, func(u unlisted.Use) bool { return u.Path == d.Path && u.Follows != "" })
		if !isLeftover && download < 0 && !d.File {
			local.SkipAfter = c.Since
		}
		var same bool
		if same, err = a.hasSame(ctx, s.Terminal.Node, request, local); err != nil {
			break
		} else if same {
			verdict.Equal = append(verdict.Equal, d.Path)
			continue
		}
		if d.File && inside[0].Created { // it would become a mount, which the program could not replace
			aside = append(aside, inside[0])
		}
		if verdict.Differs == "" {
			verdict.Differs = d.Path
			verdict.Leftover = isLeftover
		}
		if download >= 0 {
			d = fsm.Directory{Path: inside[download].Follows}
		}
		verdict.Follow = append(verdict.Follow, d)
		verdict.IsTainted = verdict.IsTainted || hasOther
	}
	if err == nil && len(aside) > 0 {
		err = a.setAside(ctx, e.User, c, aside, &verdict)
	}
	if len(verdict.Follow) > 0 {
		if wider, err := a.widenOp().call(ctx, a.machine, s.Terminal.Node, stallTime, widening{q, verdict.Follow}); err == nil {
			verdict.Follow = wider
			for _, d := range wider {
				if slices.ContainsFunc(verdict.Reached, func(path string) bool { return subpath.Within(path, d.Path) }) {
					verdict.Reached = append(verdict.Reached, d.Path)
				}
			}
		}
		a.refreshOriginals(ctx, e, verdict.Follow)
		return verdict, nil
	}
	for _, u := range uses {
		isEqual := slices.ContainsFunc(slices.Concat(c.Equal, verdict.Equal), func(dir string) bool { return subpath.Within(u.Path, dir) })
		if err != nil && !u.Absent && !u.Dir && !isEqual {
			verdict.Unverified = u.Path
		}
	}
	return verdict, err
}

// setAside renames the files of some uses, which invalidates the attempt.
func (a *API) setAside(ctx context.Context, user string, c unlisted.Check, uses []unlisted.Use, verdict *unlisted.Verdict) error {
	return a.asUser(ctx, user, func() error {
		for _, u := range uses {
			path, aside, err := c.SetAside(u)
			switch {
			case !u.Leftover:
			case err != nil:
				verdict.Stale = path
			case verdict.Aside == "":
				verdict.Differs = c.AtOrigin(path)
				verdict.Aside = aside
				verdict.Leftover = true
				verdict.IsTainted = true
			}
		}
		return nil
	})
}

// refreshOriginals records the current versions of the user's datasets that have some paths, as a
// submission would have.
func (a *API) refreshOriginals(ctx context.Context, e *fsm.Experiment, found []fsm.Directory) {
	for _, dir := range found {
		d := a.view().Unrequested(e, dir.Path)
		if d == nil || d.Owner != e.User || d.Node != a.view().Spec(e).Terminal.Node {
			continue
		}
		order := server.ScanOrder{User: d.Owner, Dataset: d.Name, Path: d.Path, Update: true}
		if _, err := a.refreshOp().call(ctx, a.machine, d.Node, refreshTime, order); err != nil {
			a.opts.Logger.InfoContext(ctx, "could not read the original of a dataset", "dataset", d.String(), "error", err)
		}
	}
}

func (a *API) refreshOp() slowOperation[server.ScanOrder, struct{}] {
	return slowOperation[server.ScanOrder, struct{}]{"/trees/unlisted/refresh", func(ctx context.Context, order server.ScanOrder) (struct{}, error) {
		_, err := a.scans.register(ctx, order, func(trees.Progress) {})
		return struct{}{}, err
	}}
}

func (a *API) chooseOp() slowOperation[unlisted.Question, unlisted.Choice] {
	return slowOperation[unlisted.Question, unlisted.Choice]{"/trees/unlisted/choose", func(ctx context.Context, q unlisted.Question) (unlisted.Choice, error) {
		return answer(ctx, a, q.User, q.Choose)
	}}
}

type widening struct {
	unlisted.Question
	Found []fsm.Directory `json:"found"`
}

func (a *API) widenOp() slowOperation[widening, []fsm.Directory] {
	return slowOperation[widening, []fsm.Directory]{"/trees/unlisted/widen", func(ctx context.Context, w widening) ([]fsm.Directory, error) {
		return answer(ctx, a, w.User, func() []fsm.Directory { return w.Widen(w.Found) })
	}}
}

// answer calls f with a user's permissions.
func answer[T any](ctx context.Context, a *API, user string, f func() T) (none T, _ error) {
	if err := a.scans.mayScan(ctx, server.ScanOrder{User: user}); err != nil {
		return none, err
	}
	var found T
	err := a.watch.run(ctx, "unlisted data of "+user, stallTime, func(ctx context.Context, _ func()) error {
		return a.asUser(ctx, user, func() error { found = f(); return nil })
	})
	if err != nil {
		return none, err
	}
	return found, nil
}

type digestRequest struct {
	User  string        `json:"user"`
	Path  string        `json:"path"`
	Limit time.Duration `json:"limit"`
	// Mark is returned instead of the digest if the two machines share the directory.
	Mark      string    `json:"mark,omitempty"`
	SkipAfter time.Time `json:"-"`
}

// hasSame reports whether another machine has the content for a request that this one has for local.
// It is false if that cannot be shown within their limit.
func (a *API) hasSame(ctx context.Context, node string, request, local digestRequest) (bool, error) {
	holds := false
	mark := ""
	inspect := func() {
		holds = localdata.Holds(local.Path)
		mark = localdata.Mark(local.Path)
	}
	if err := a.examine(ctx, local.User, local.Path, inspect); err != nil || !holds {
		return false, err
	}
	request.Mark = mark
	var ours, theirs string
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		theirs, err = a.digestOp().call(ctx, a.machine, node, request.Limit+stallTime, request)
		return err
	})
	g.Go(func() (err error) {
		ours, err = a.digest(ctx, local)
		return err
	})
	err := g.Wait()
	return theirs != "" && (theirs == ours || theirs == mark), err
}

func (a *API) digestOp() slowOperation[digestRequest, string] {
	return slowOperation[digestRequest, string]{"/trees/unlisted/digest", a.digest}
}

func (a *API) digest(ctx context.Context, r digestRequest) (string, error) {
	sum := ""
	err := a.watch.run(ctx, r.Path, stallTime, func(ctx context.Context, alive func()) error {
		limited, cancel := context.WithTimeout(ctx, r.Limit)
		defer cancel()
		return a.asUser(ctx, r.User, func() error {
			if sum = r.Mark; !localdata.HasMark(r.Path, r.Mark) {
				sum = unlisted.Digest(limited, r.Path, r.SkipAfter, alive)
			}
			return nil
		})
	})
	if err != nil {
		return "", err
	}
	return sum, nil
}
