package fsm

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/deveronica/cvlab/fsm/message"
)

// A batch moves to another project as a whole. Its experiments share a config, code and masks, so
// Spec.Project always equals the project of each of them.

// Projects returns the batch's project and those that it was moved from.
func (b *Batch) Projects() []string {
	return append(slices.Clone(b.FormerProjects), b.Spec.ProjectName())
}

// IsUnnamed reports whether an experiment of the batch has the name that was generated for it.
func (b *Batch) IsUnnamed(e *Experiment) bool {
	isGenerated := func(project string) bool { return e.Name == generatedName(project, e.ID) }
	return b.Spec.Name == "" && slices.ContainsFunc(b.Projects(), isGenerated)
}

func generatedName(project string, id uint64) string {
	return project + "-" + strconv.FormatUint(id, 10)
}

// LastProjectMove returns the log index at which a batch last moved to another project, or 0.
func (v View) LastProjectMove() uint64 { return v.meta.ProjectMoveIndex }

// checkMove returns the reasons why c cannot move batches, by batch ID. ids is c.Experiments with
// only one experiment of each such batch, so that a reason is reported once.
func (t *tx) checkMove(c *Annotate) (ids []uint64, refusals map[uint64]message.Message) {
	if c.Project == "" {
		return c.Experiments, nil
	}
	v := t.view()
	named := map[uint64]bool{}
	for _, id := range c.Experiments {
		named[id] = true
	}
	dependents := v.dependentsWithoutAccess(c.Project)
	refusals = map[uint64]message.Message{}
	for _, id := range c.Experiments {
		if e := v.Experiment(id); e != nil && e.Project != c.Project {
			why, checked := refusals[e.Batch]
			if !why.IsZero() {
				continue
			}
			if !checked {
				b := v.Batch(e.Batch)
				refusals[b.ID] = cmp.Or(t.weakensPrivacy(b, c), v.immovable(b, named, dependents))
			}
		}
		ids = append(ids, id)
	}
	return ids, refusals
}

// weakensPrivacy returns a reason if a move would give a batch more readers, now or at the will of
// somebody who does not control its present project.
func (t *tx) weakensPrivacy(b *Batch, c *Annotate) message.Message {
	from, to := t.view().Project(b.Spec.ProjectName()), t.view().Project(c.Project)
	if from == nil || !from.Private {
		return message.Message{}
	}
	if !t.mayRead(from.Name, c.Admin) {
		return message.New("project.move_not_reader", "experiment", b.ID, "project", from.Name)
	}
	isNewReader := func(user string) bool { return user != b.User && !from.readBy(user) }
	if to == nil || !to.Private || slices.ContainsFunc(to.Readers, isNewReader) {
		return message.New("project.move_more_readers", "experiment", b.ID, "project", from.Name, "target", c.Project)
	}
	controls := c.Admin || from.Owner == t.by
	hasOtherOwner := to.Owner != "" && to.Owner != from.Owner
	if hasOtherOwner && !controls {
		return message.New("project.move_other_owner", "experiment", b.ID, "project", from.Name, "target", c.Project)
	}
	return message.Message{}
}

// immovable returns a reason unless all experiments of a batch are named, have finished, and have
// no dependent.
func (v View) immovable(b *Batch, named map[uint64]bool, dependents map[uint64]uint64) message.Message {
	for id := range b.Members() {
		switch {
		case !v.Experiment(id).Status.Ended():
			return message.New("project.move_unfinished", "experiment", id)
		case !named[id]:
			return message.New("project.move_whole_sweep", "sweep", b.ID, "count", b.Count)
		case dependents[id] != 0:
			return message.New("project.move_needed", "experiment", id, "dependent", dependents[id])
		}
	}
	return message.Message{}
}

// dependentsWithoutAccess maps experiments to an unfinished one that needs their files, and could
// not get them from the given project.
func (v View) dependentsWithoutAccess(project string) map[uint64]uint64 {
	p := v.Project(project)
	dependents := map[uint64]uint64{}
	for _, status := range []Status{Running, Pending, Held} {
		for e := range v.ByStatus(status) {
			if p.readBy(e.User) {
				continue
			}
			for _, f := range v.Spec(e).Files {
				if source := v.Experiment(f.Experiment); source != nil && source.User != e.User {
					dependents[source.ID] = e.ID
				}
			}
		}
	}
	return dependents
}

// moveToProject moves the batches of the given experiments. Recorded usage stays where it is.
func (t *tx) moveToProject(ids []uint64, project string) {
	for _, id := range ids {
		old := t.view().Batch(t.view().Experiment(id).Batch)
		if old.Spec.ProjectName() == project {
			continue
		}
		b := *old
		b.FormerProjects = without(old.Projects(), []string{project})
		b.Spec.Project = project
		t.put(&b)
		for member := range b.Members() {
			e := t.experiment(member)
			e.Project = project
			e.ArrivedAt = t.now
			t.putExperiment(e)
		}
		t.meta.ProjectMoveIndex = t.index
		t.meta.KeepIndex = t.index // another run may now be the best
	}
	t.dropUnreadableEvents()
}
