package fsm_test

import (
	"strconv"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestWithholdNeverOpensAPart(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	id := l.submit(1)[0]
	first := fsm.Withheld{Output: true}
	first.AddFile("hparams.yaml")
	l.ok(&fsm.Withhold{Experiment: id, Parts: first})
	l.ok(&fsm.Withhold{Experiment: id})
	if w := l.experiment(id).Withheld; !w.Output || !w.HasFile("hparams.yaml") || w.HasFile("model.pt") {
		t.Errorf("after a second import: %+v", w)
	}
	var many fsm.Withheld
	for i := range 300 {
		many.AddFile(strconv.Itoa(i))
	}
	if !many.HasFile("299") || len(many.Files) > 0 {
		t.Errorf("with many files: %+v", many)
	}
}

func TestImportFinishesOnlyARunThatIsNotRunningAgain(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	ids := l.submit(2)
	l.runOn(ids[0])
	finish := func(id uint64) *fsm.Import {
		return &fsm.Import{Node: "a", Origin: "export:x", Class: fsm.ClassCompleted, StartedAt: l.now, EndedAt: l.now, Finishes: id}
	}
	l.refuses(finish(ids[0]), "import.changed")
	l.ok(finish(ids[1]))
	if e := l.experiment(ids[1]); e.Status != fsm.Completed || e.ImportedAttempt != 1 {
		t.Errorf("the pending run became %+v", e)
	}
	l.refuses(finish(ids[1]), "import.changed")
}
