package metrics

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		m.Run()
	}
}

// logTwice appends to a column twice, several disk blocks each time.
func (p *place) logTwice() {
	const rows = 512
	padding := strings.Repeat(" ", alwaysWhole/rows) // a small file would be read anew
	var text strings.Builder
	for step := 1; step <= 2*rows; step++ {
		fmt.Fprintf(&text, `{"step":%d,"loss":%d}%s`+"\n", step, step, padding)
		if step%rows == 0 {
			p.write("metrics.jsonl", text.String())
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
			return fmt.Errorf("got %.100s", got)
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
	c := p.run.columns[-1]
	if err := os.WriteFile(c.path(1), make([]byte, records(c.n, 1)*bucketSize), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(proc.BootIDVariable, "third")
	p.open()
	if p.run.past != nil {
		t.Error("a past with a hole is used")
	}
}
