package importer

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// match returns the experiment that a run already is, or nil, and its parts as that has them. With
// asNew, an exported run whose files were deleted here gets another experiment.
func (r *pastRun) match(v fsm.View, asNew bool) (*fsm.Experiment, []pastPart) {
	e := v.ByOrigin(r.origin)
	parts := r.parts
	x := r.export
	if x == nil {
		return e, parts
	}
	// After a restore from an older backup, the cluster may know the run but not its end.
	last := x.Run.Attempts[len(x.Run.Attempts)-1]
	if a := v.Attempt(last.Token); a != nil && a.Class == last.Class && api.ExportKey(v.Experiment(a.Experiment)) == x.Key {
		e = v.Experiment(a.Experiment)
		parts = x.attempts
	} else if same := x.submission(v); same != nil && same.ImportedAttempt > 0 && numbered(v, same.ID, same.ImportedAttempt).EndedAt.Equal(r.ended) {
		e = same
		parts = slices.Clone(r.parts)
		parts[0].attempt = same.ImportedAttempt
	}
	if e != nil && e.FilesDeleted != nil && asNew {
		r.origin = api.RestoredOrigin + x.Key
		return v.ByOrigin(r.origin), r.parts
	}
	return e, parts
}

// submission returns the experiment as which the run was submitted, if the cluster has it.
func (x *exportedRun) submission(v fsm.View) *fsm.Experiment {
	if e := v.Experiment(x.Run.ID); e != nil && api.ExportKey(e) == x.Key {
		return e
	}
	return nil
}

// withhold records which parts of an exported run other users must not read. Until then, they
// cannot read any.
func (m *importing) withhold(ctx context.Context, a *importItem) error {
	if a.run.export.unlisted && a.known == nil {
		a.warn("its export does not say where secrets are, so only its owner and administrators can read its files and code")
	}
	w := fsm.Withheld{Code: !a.run.export.sharesCode && a.run.export.Run.Spec.Code != "", Output: a.run.spec().Interactive}
	for _, p := range a.all {
		for _, f := range p.files {
			if !f.Shared {
				w.AddFile(runs.EscapePath(f.to))
			}
		}
		for _, f := range p.records {
			switch name := path.Join(runs.Records, f.to); {
			case f.Shared:
			case name == runs.Output:
				w.Output = true
			default:
				w.AddFile(name)
			}
		}
	}
	_, err := m.commit(ctx, &fsm.Withhold{Experiment: a.line.Experiment, Parts: w})
	return err
}

// prepareProjects gives new projects the settings of their newest exported run. It returns the
// reasons why runs of private projects must not be added.
func (m *importing) prepareProjects(ctx context.Context, found []*pastRun, q api.ImportRequest) map[*pastRun]error {
	newest := map[string]*exportedRun{}
	exists := map[string]bool{}
	for _, r := range found {
		if x := newest[r.project]; r.export != nil && (x == nil || r.export.ExportedAt.After(x.ExportedAt)) {
			newest[r.project] = r.export
		}
	}
	v := m.Member.State().View()
	for e := range v.Experiments() {
		exists[e.Project] = true
	}
	refused := map[*pastRun]error{}
	failed := map[string]error{}
	for _, r := range found {
		p := v.Project(r.project)
		if r.export == nil || !r.export.Project.Private || (p != nil && p.Private) {
			continue
		}
		if exists[r.project] && q.Project == "" {
			refused[r] = fmt.Errorf("it is private, but everybody reads the project %s here; make that private, or name one with --project", r.project)
			continue
		}
		if _, tried := failed[r.project]; !tried && !exists[r.project] && !q.DryRun {
			readers := r.export.Project.Readers
			if q.Project == "" && newest[r.project].Project.Private {
				readers = newest[r.project].Project.Readers
			}
			_, failed[r.project] = m.commit(ctx, &fsm.SetReaders{Project: r.project, Add: readers, Admin: true})
		}
		refused[r] = failed[r.project]
	}
	if !q.DryRun {
		m.restoreSettings(ctx, slices.DeleteFunc(slices.Clone(found), func(r *pastRun) bool { return r.export == nil || exists[r.project] }))
	}
	return refused
}

// restoreCode stores the code of an exported run and returns its digest, or "" if it has none.
func (m *importing) restoreCode(ctx context.Context, x *exportedRun) (digest string, err error) {
	m.codeMu.Lock()
	defer m.codeMu.Unlock()
	digest = m.code[x.Run.Spec.Code]
	if digest != "" || x.Run.Spec.Code == "" {
		return digest, nil
	}
	var s api.CodeSnapshot
	text, err := readRecord(m.root, path.Join(x.dir, api.ExportCodeList))
	if err == nil {
		err = decodeRecord(text, &s)
	}
	if err == nil {
		err = s.Check()
	}
	if err != nil {
		return "", err
	}
	gaps, err := m.Code.Lacks(ctx, s)
	if err != nil {
		return "", err
	}
	names := map[string]string{}
	for _, f := range s.Files {
		names[f.SHA256] = path.Join(x.dir, api.ExportCode, f.Path)
	}
	for _, gap := range gaps {
		f, _, err := openRegular(m.root, names[gap.SHA256])
		if err == nil {
			err = errors.Join(m.Code.Take(ctx, gap.SHA256, 0, f), f.Close())
		}
		if errors.Is(err, runs.ErrChanged) {
			err = fmt.Errorf("%s was changed after the export", names[gap.SHA256])
		}
		if err != nil {
			return "", err
		}
	}
	m.code[x.Run.Spec.Code], err = m.Code.Keep(ctx, s)
	return m.code[x.Run.Spec.Code], err
}
