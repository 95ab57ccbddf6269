package importer

import (
	"context"
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// restoreSettings restores the goal, rules and notes of each imported project from its newest
// export.
func (m *importing) restoreSettings(ctx context.Context, exported []*pastRun) {
	slices.SortStableFunc(exported, func(a, b *pastRun) int { return b.export.ExportedAt.Compare(a.export.ExportedAt) })
	restored := map[fsm.Scope]bool{}
	restore := func(scope fsm.Scope, s fsm.Scoring, notes *string) {
		isEmpty := s.Metric == "" && len(s.Rules) == 0 && (notes == nil || *notes == "")
		if !restored[scope] && !isEmpty {
			c := &fsm.SetProject{Name: scope.Project, For: scope.User, Metric: &s.Metric, Goal: &s.Goal, AddRules: s.Rules, Notes: notes}
			if _, err := m.commit(ctx, c); err != nil {
				m.Logger.WarnContext(ctx, "could not restore the goal, rules and notes of a project", "project", scope.Project, "error", err)
			}
		}
		restored[scope] = true
	}
	for _, r := range exported {
		p := r.export.Project
		common := fsm.Scoring{Metric: p.Metric, Goal: p.Goal, Rules: p.Rules}
		if p.Own != nil && r.project != fsm.SharedProject {
			common = p.Own.Over(common) // no other project has scorings of single users
		}
		restore(fsm.Scope{Project: r.project}, common, &p.Notes)
		if p.Own != nil && r.project == fsm.SharedProject {
			restore(fsm.Scope{Project: r.project, User: r.export.Run.User}, *p.Own, nil)
		}
	}
}
