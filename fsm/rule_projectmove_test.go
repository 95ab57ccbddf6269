package fsm_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

func moveTo(project string, ids ...uint64) *fsm.Annotate {
	return &fsm.Annotate{Experiments: ids, Project: project}
}

// finishedIn returns a user's cancelled run in a project.
func (l *lab) finishedIn(project, user string) uint64 {
	l.t.Helper()
	s := sweep(1)
	s.Project = project
	ids := l.by(user, &fsm.Submit{Spec: s}).Experiments
	l.ok(&fsm.Cancel{Experiments: ids})
	return ids[0]
}

func TestOnlyWholeFinishedBatchesMove(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	alone := l.submit(1)[0]
	swept := l.submit(3)
	l.refuses(moveTo("q", alone), "project.move_unfinished")
	l.ok(&fsm.Cancel{Experiments: []uint64{alone, swept[0], swept[1]}})
	l.refuses(moveTo("q", swept[0]), "project.move_whole_sweep")
	r := l.ok(moveTo("q", append(swept, alone)...))
	if !slices.Equal(r.Experiments, []uint64{alone}) || r.Message.Code() != "project.move_unfinished" {
		t.Errorf("with an unfinished sweep, %v moved: %s", r.Experiments, r.Message)
	}

	l.ok(&fsm.Cancel{Experiments: swept[2:]})
	for _, project := range []string{"q", "p", "q", "q"} {
		l.ok(moveTo(project, swept...))
	}
	v := l.state.View()
	b := v.Batch(swept[0])
	if got := b.Projects(); !slices.Equal(got, []string{"p", "q"}) {
		t.Errorf("the batch's projects are %q", got)
	}
	for _, id := range swept {
		if e := v.Experiment(id); e.Project != "q" || !b.IsUnnamed(e) {
			t.Errorf("run %d is %q in project %q", id, e.Name, e.Project)
		}
	}
	l.compare(restored(t, snapshot(t, l.state)))
}

func TestAMoveNeverAddsReaders(t *testing.T) {
	for _, c := range []struct {
		by, from, to string
		admin        bool
		refusal      string
	}{
		{by: "bob", from: "public", to: "secret"},
		{by: "cy", from: "public", to: "secret", refusal: "api.project_private"},
		{by: "cy", from: "public", to: "secret", admin: true},
		{by: "ana", from: "secret", to: "public", refusal: "project.move_more_readers"},
		{by: "root", from: "secret", to: "public", admin: true, refusal: "project.move_more_readers"},
		{by: "ana", from: "secret", to: "wider", refusal: "project.move_more_readers"},
		{by: "bob", from: "secret", to: "anas"},
		{by: "bob", from: "secret", to: "bobs", refusal: "project.move_other_owner"},
		{by: "ana", from: "secret", to: "bobs"},
		{by: "cy", from: "secret", to: "wider", refusal: "project.move_not_reader"},
	} {
		l := foundedAs(t, fsm.Newest)
		l.by("ana", &fsm.SetReaders{Project: "secret", Add: []string{"bob"}})
		l.by("ana", &fsm.SetReaders{Project: "anas", Add: []string{"bob"}})
		l.by("ana", &fsm.SetReaders{Project: "wider", Add: []string{"cy"}})
		l.by("bob", &fsm.SetReaders{Project: "bobs", Add: []string{"ana"}})
		id := l.finishedIn(c.from, c.by)
		move := moveTo(c.to, id)
		move.Admin = c.admin
		r := l.apply(fsm.Entry{By: c.by, Command: move})
		if moved := l.experiment(id).Project == c.to; r.Message.Code() != c.refusal || moved != (c.refusal == "") {
			t.Errorf("%+v: moved is %t: %s", c, moved, r.Message)
		}
		if c.refusal == "" && l.state.View().For("dan").Batch(id).FormerProjects != nil {
			t.Errorf("%+v: others see the former projects", c)
		}
	}
}

func TestAMoveDoesNotTakeFilesFromAWaitingRun(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.by("ana", &fsm.SetReaders{Project: "secret"})
	id := l.submitFor("ana", 1, 0)
	l.finish(l.runOn(id), fsm.ClassCompleted)
	waiting := l.submitFor("bob", 1, 0, func(s *fsm.Spec) {
		s.Files = []fsm.EarlierFile{{Name: "m.pt", Experiment: id, Path: "m.pt"}}
	})
	if r := l.apply(fsm.Entry{By: "ana", Command: moveTo("secret", id)}); r.Message.Code() != "project.move_needed" {
		t.Errorf("while bob's run waits: %q", r.Message)
	}
	l.ok(&fsm.Cancel{Experiments: []uint64{waiting}})
	l.by("ana", moveTo("secret", id))
}

func TestAMoveDeletesNoFilesWithoutNotice(t *testing.T) {
	c := &calendar{lab: foundedAs(t, fsm.Newest), deleted: map[uint64]int{}}
	for project, keep := range map[string]fsm.Keep{"month": "720h", "day": "24h"} {
		c.ok(&fsm.SetProject{Name: project, Keep: &keep})
	}
	c.ok(&fsm.SetProject{Name: "month", Metric: ptr("loss"), Goal: ptr(fsm.Min)})
	better := c.ends(.1)
	best := c.ends(.2)
	worse := c.ends(.3)
	brief := c.ends(.4)
	c.ok(moveTo("month", best))
	c.until(100)
	c.ok(moveTo("month", better, worse))
	c.ok(moveTo("day", brief))
	c.until(200)
	if diff := cmp.Diff(map[uint64]int{best: 107, brief: 107, worse: 130}, c.deleted); diff != "" {
		t.Errorf("days of deletion (-want +got):\n%s", diff)
	}
}
