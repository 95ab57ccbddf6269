package kitinfo

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// An agent's source determines which components a config must have. Conditional components are not
// required.
func TestReadAgent(t *testing.T) {
	got := ReadAgent(`
"""An agent. Write self.create.nothing() as you like."""
class Mine(Agent):
    def setup(self):
        # self.create.comment()
        self.model = self.create.model().to("self.create.text()")
        self.loss = self.create.loss() if self.cfg.get("loss") else None
        if self.cfg.get("scheduler"):
            self.scheduler = self.create.scheduler(
                self.optimizer,
            )
        self._data(
            self.create.transform.train())
        with open('a\'#') as f:
            self.metric = pass

    def _data(self, t):
        for part in ("a", "b"):
            self.create.dataset.extra()
        self.data = self.create.dataset.train(transform=t)
        self._val()

    def _val(self):
        if not self.cfg.get("val_dataset"): return None
        return self.create.dataset.val()

    def never_called(self):
        self.create.solver()

    def fit(self):
        df.to_csv("a.csv")
`)
	want := Agent{
		Needs: []string{"dataset.train", "model", "transform.train"}, May: []string{"dataset.extra", "dataset.val", "loss", "scheduler", "solver"}, Writes: true,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
