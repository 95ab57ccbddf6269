package metrics

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		m.Run()
	}
}

// logTwice makes two levels of a column grow in two steps.
func (p *place) logTwice() {
	text := ""
	for step := 1; step <= 2*fan; step++ {
		text += fmt.Sprintf(`{"step":%d,"loss":%d}`+"\n", step, step)
		if step%fan == 0 {
			p.write("metrics.jsonl", text)
			p.update(true)
		}
	}
}

func TestPowerLossWhileColumnsGrow(t *testing.T) {
	disk := powerloss.New(t)
	p := newPlace(t)
	p.cache = filepath.Join(disk.Dir, "m")
	p.open()
	p.logTwice()
	want := p.shows()
	disk.EachCrash(func(c powerloss.Crash) error {
		p.cache = filepath.Join(c.Dir, "m")
		p.open()
		if _, err := p.run.Update(t.Context(), p.now, false); err != nil {
			return err
		}
		if got := p.shows(); got != want {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
}

func TestOnlyIntactColumnsSurviveAReboot(t *testing.T) {
	earlier, p := newPlace(t), newPlace(t)
	earlier.logTwice()
	p.logTwice()
	if err := p.run.Continue(earlier.run, "tag", false); err != nil {
		t.Fatal(err)
	}
	t.Setenv(proc.BootIDVariable, "second")
	p.open()
	p.update(false)
	if p.run.past == nil {
		t.Fatal("an intact past was dropped")
	}
	if err := os.WriteFile(p.run.columns[-1].path(1), make([]byte, 2*bucketSize), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(proc.BootIDVariable, "third")
	p.open()
	if p.run.past != nil {
		t.Error("a past with a hole is used")
	}
}
