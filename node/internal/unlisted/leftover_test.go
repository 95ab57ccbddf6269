package unlisted

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
)

// afterWriter returns the Check of an attempt whose machine has the file x.npy from an earlier one.
func afterWriter(t *testing.T) (c Check, file string) {
	t.Helper()
	c = Check{Attempt: &fsm.Attempt{Experiment: 2, Number: 1}, Traces: t.TempDir(), Began: time.Now()}
	c.Self = Trace{Token: fsm.Token{Index: 1}, User: "ana", Program: "train.py", Code: "a"}
	c.State = func(fsm.Token) *fsm.Attempt { return nil }
	c.Home = makeHome(t, "x.npy own.npy feats/a/1.npy feats/2.npy")
	c.OriginHome = c.Home
	file = filepath.Join(c.Home, "x.npy")
	if err := c.Record([]string{file, c.Home + "/feats/a/1.npy"}); err != nil {
		t.Fatal(err)
	}
	c.Self.Token.Index++
	c.Since = time.Now().Add(time.Minute)
	c.Began = c.Since
	made, _, _ := madeAt(file)
	c.Reads = []places.Access{{Path: file, Made: made, Read: true}}
	return c, file
}

func TestLeftovers(t *testing.T) {
	running := func(c *Check) {
		c.State = func(fsm.Token) *fsm.Attempt { return &fsm.Attempt{State: fsm.AttemptStarted} }
	}
	for name, tt := range map[string]struct {
		change func(*Check)
		want   bool
	}{
		"of a deleted run":      {func(*Check) {}, true},
		"moved meanwhile":       {func(c *Check) { _ = os.Remove(c.Reads[0].Path) }, true},
		"opened and then read":  {func(c *Check) { c.Reads = slices.Insert(c.Reads, 0, places.Access{Path: c.Reads[0].Path}) }, true},
		"of a running sibling":  {running, false},
		"of running older code": {func(c *Check) { running(c); c.Self.Code = "b" }, true},
		"after the submission":  {func(c *Check) { c.Since = time.Time{} }, false},
		"of another user":       {func(c *Check) { c.Self.User = "bob" }, false},
		"of another program":    {func(c *Check) { c.Self.Program = "eval.py" }, false},
		"optional for another program": {func(c *Check) {
			c.Self.Program = "eval.py"
			c.Reads = append(c.Reads, places.Access{Path: c.Reads[0].Path, Source: places.Named})
		}, true},
		"opened for writing": {func(c *Check) { c.Reads[0].Read = false }, false},
		"the machine's own":  {func(c *Check) { c.Reads[0].Path = c.Home + "/own.npy" }, false},
		"edited by hand":     {func(c *Check) { c.Reads[0].Made = time.Now().Add(time.Second) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := afterWriter(t)
			tt.change(&c)
			uses := c.Select()
			if got := len(uses) == 1 && uses[0].Leftover; got != tt.want {
				t.Errorf("got %+v, want Leftover to be %t", uses, tt.want)
			}
		})
	}
}

func TestALeftoverIsHiddenOrSetAside(t *testing.T) {
	for leftover, want := range map[string]string{
		"x.npy":              "",
		".cache/x.npy":       "",
		"feats/x.npy":        "feats",
		"results/feats.json": "results",
		// run_clm.py of transformers 4 resumes from its output directory.
		"test-clm/checkpoint-500/model.safetensors": "test-clm",
	} {
		q := Question{Home: t.TempDir()}
		q.Uses = []Use{{Path: filepath.Join(q.Home, leftover), ByRun: true, Leftover: true, Read: true}}
		q.Uses = append(q.Uses, Use{Path: q.Uses[0].Path + ".json", ByRun: true}) // its glob tests each file
		chosen := q.Choose()
		if got := relative(q.Home, chosen.Follow); got != want || (len(chosen.Aside) == 1) != (want == "") {
			t.Errorf("%s: got %+v, want %q", leftover, chosen, want)
		}
	}
}

func TestOnlyWhatARunHasCreatedIsSetAside(t *testing.T) {
	c, file := afterWriter(t)
	if _, aside, err := c.SetAside(Use{Here: c.Home + "/own.npy"}); err == nil {
		t.Errorf("the machine's own file is now %q", aside)
	}
	if err := os.RemoveAll(c.Home + "/feats"); err != nil {
		t.Fatal(err)
	}
	c.Prune(time.Now())
	_, aside, _ := c.SetAside(Use{Here: file})
	if text, err := os.ReadFile(aside); string(text) != "x.npy" {
		t.Errorf("%q has %q: %v", aside, text, err)
	}
	c.Prune(time.Now())
	c.Prune(time.Now())
	if uses := c.Select(); len(uses) != 1 {
		t.Errorf("an attempt that has read the file has the uses %+v", uses)
	}
	c.Prune(time.Now().Add(24 * time.Hour))
	if left, _ := os.ReadDir(c.Traces); len(left) > 0 {
		t.Errorf("%v has outlived its files", left)
	}
}

// The users of datasets.load_from_disk test for its directory.
func TestADirectoryThatTheProgramTestsForIsSetAsideWhole(t *testing.T) {
	c, _ := afterWriter(t)
	q := Question{Home: t.TempDir()}
	c.OriginHome = q.Home
	c.IsPython = true
	c.Reads = []places.Access{{Path: c.Home + "/feats", Source: places.Named}, {Path: c.Home + "/feats/a/1.npy", Read: true}}
	q.Uses = c.Select()
	chosen := q.Choose()
	if made, _ := os.ReadDir(q.Home); len(made) > 0 || len(chosen.Aside) != 1 {
		t.Fatalf("got %+v, and the submitter has %v", chosen, made)
	}
	running := c
	running.State = func(fsm.Token) *fsm.Attempt { return &fsm.Attempt{State: fsm.AttemptStarted} }
	if _, aside, err := running.SetAside(chosen.Aside[0]); err == nil {
		t.Errorf("the directory of a running attempt is now %q", aside)
	}
	if path, _, err := c.SetAside(chosen.Aside[0]); path != c.Home+"/feats" || err != nil {
		t.Errorf("has set aside %q: %v", path, err)
	}
}
