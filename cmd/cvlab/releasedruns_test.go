//go:build full

package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// These tests continue the runs that testdata/releasedruns.py made. They use only the commands and
// the API, so that they hold for any storage format.

// versionsWithRuns lists the state versions whose fixtures have those runs.
var versionsWithRuns = []int{17, 18, 19}

// attemptFiles describes files that an attempt left.
type attemptFiles struct {
	Experiment uint64            `json:"experiment"`
	Attempt    int               `json:"attempt"`
	Files      map[string]string `json:"files"` // SHA-256 or "link to PATH", by path
}

func sha256Hex(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

// wantFiles checks that m serves exactly these files for an attempt.
func (m *machine) wantFiles(want attemptFiles) {
	t := m.lab.t
	t.Helper()
	at := fmt.Sprintf("attempt %d of run %d on %s", want.Attempt, want.Experiment, m.Name)
	c := m.client()
	q := client.FilesQuery{ID: want.Experiment, Attempt: want.Attempt}
	list, err := c.Files(t.Context(), q)
	if err != nil {
		t.Fatalf("%s: %v", at, err)
	}
	got := map[string]string{}
	for _, f := range list.Files {
		if f.Path == "system.jsonl" && want.Files[f.Path] == "" {
			continue // the node adds it to a run that lasts a second
		}
		if strings.HasPrefix(f.Path, ".cvlab-inputs") {
			continue // a node that runs a release lists the manifest that an upgraded one wrote
		}
		r, _, err := c.OpenFile(t.Context(), q, f.Path, 0)
		if err != nil {
			t.Fatalf("%s: %s: %v", at, f.Path, err)
		}
		content, err := io.ReadAll(r)
		r.Close()
		m.lab.must(err)
		got[f.Path] = sha256Hex(string(content))
		if f.Link != "" && got[f.Path] == want.Files[f.Link] {
			got[f.Path] = "link to " + f.Link
		}
	}
	if diff := cmp.Diff(want.Files, got); diff != "" {
		t.Errorf("the files of %s differ (-want +got):\n%s", at, diff)
	}
}

// startInPlace starts a node on the release's NAME.tar.*, in namespaces where the data directory
// and the original datasets have their recorded paths. The environment's directory is missing.
func (r release) startInPlace(t *testing.T, name string) *machine {
	t.Helper()
	needs.Root(t)
	const enter = `set -e; cd "$0"
		mount -t tmpfs none /var/lib; mkdir /var/lib/cvlab; mount -c --bind . /var/lib/cvlab
		mount -t tmpfs none /srv; mkdir -p /srv/original/train /srv/revised/train
		echo original sample > /srv/original/train/1.txt
		echo revised sample > /srv/revised/train/1.txt
		cd /; "$@"`
	m := r.unpack(t, name)
	m.wrapper = []string{needs.Program(t, "unshare", "util-linux"),
		"--pid", "--mount-proc", "--kill-child", "sh", "-c", enter, m.Dir}
	m.args = append(m.args, "--data", "/var/lib/cvlab", "--cpu-slots", "8")
	m.must("machine", "reset-identity", "--keep")
	m.restart()
	return m
}

// wantCompleted waits for an experiment, and checks the number and output of its last attempt.
func (m *machine) wantCompleted(name string, attempt int, output string) {
	t := m.lab.t
	t.Helper()
	_, _, code := m.cvlabWithin(2*time.Minute, "wait", name)
	got, _, _ := m.cvlab("logs", name, "--attempt", fmt.Sprint(attempt))
	if code != 0 || !strings.HasSuffix(got, output) {
		t.Errorf("attempt %d printed %q, want %q:\n%s", attempt, got, output, m.must("show", name))
	}
}

func TestReleasedRunsContinue(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for _, released := range versionsWithRuns {
		// During a rolling upgrade, the current binary runs at the release's state version.
		for _, version := range slices.Compact([]int{released, fsm.Newest}) {
			t.Run(fmt.Sprint(released, " at ", version), func(t *testing.T) {
				t.Parallel()
				r := releaseOf(t, fmt.Sprint(released))
				m := r.startInPlace(t, "data")
				if version == fsm.Newest {
					m.raiseVersion()
				}
				m.continueReleasedRuns()
				if released >= 18 {
					m.continueRunsOfVersion18()
				}
				if released >= 19 {
					m.continueRunsOfVersion19()
				}
				for _, attempt := range r.holds(t).Attempts {
					m.wantFiles(attempt)
				}
			})
		}
	}
}

func (m *machine) continueReleasedRuns() {
	t := m.lab.t
	if e := decodeJSON[api.Detail](t, []byte(m.must("show", "paused", "--json"))); e.Paused == nil {
		t.Errorf("the paused run is %s, and not paused", e.Status)
	}
	m.must("machine", "resume", m.Name)
	m.wantCompleted("paused", 2, "loaded epoch 2\n")

	// The machine of the runs named copy-* is gone.
	for _, prefix := range []string{"", "copy-"} {
		m.must("retry", prefix+"retried", prefix+"torn", prefix+"published")
		m.wantCompleted(prefix+"retried", 4, "loaded epoch 3\n"+
			"blank empty last.pt link.pt tool 첫 결과, executable, link to last.pt\nprevious epoch 3\n")
		// The job was killed while it overwrote epoch 1, which only the restore point has.
		m.wantCompleted(prefix+"torn", 2, "loaded epoch 1\n")
		m.wantCompleted(prefix+"published", 2, "loaded published epoch 2\n")
	}
	m.must("retry", "copy-lost")
	m.wantCompleted("copy-lost", 2, "loaded epoch 1\n")

	const inputs = "package of the snapshot\ncopied sample\noriginal sample\n"
	m.must("release", "inputs-held")
	m.wantCompleted("inputs-held", 1, inputs)
	m.must("rerun", "inputs-used", "--name", "inputs-again")
	m.wantCompleted("inputs-again", 1, inputs)
}

// continueRunsOfVersion18 continues the runs that testdata/releasedresults.py made.
func (m *machine) continueRunsOfVersion18() {
	m.must("retry", "unfinished-curve")
	m.must("release", "dataset-replaced")
	m.wantCompleted("dataset-replaced", 1, "revised sample\n")

	// The stored --on-resume finds the release's checkpoint, and the curve spans both binaries.
	m.wantNineEpochs("unfinished-curve", 3)

	// The stored rule reads the output of a new run.
	m.must("rerun", "ruled", "--name", "ruled-again")
	m.wantCompleted("ruled-again", 1, "Round 2 reached 0.75\n")
	run := decodeJSON[api.Detail](m.lab.t, []byte(m.must("show", "ruled-again", "--json")))
	m.wantCurves(run.ID, "step,val/quality\n1,0.25\n2,0.75\n")
}

// continueRunsOfVersion19 continues the runs that testdata/releasedtrainings.py made.
func (m *machine) continueRunsOfVersion19() {
	m.must("release", "continued-held", "training-held", "evaluation-held")
	m.wantNineEpochs("continued-held", 3) // it counts on from the attempts of its original
	m.wantCompleted("evaluation-held", 1, "weights of epoch 2\n")
}

// wantNineEpochs checks that a run of releasedresults.py's fit.sh completes with its whole curve.
func (m *machine) wantNineEpochs(name string, attempt int) {
	m.lab.t.Helper()
	m.wantCompleted(name, attempt, "Epoch 9/9 loss: 0.1 val_acc: 0.95\n")
	curve := "step,val_acc\n"
	for epoch := 1; epoch <= 9; epoch++ {
		curve += fmt.Sprintf("%d,0.%[1]d5\n", epoch)
	}
	run := decodeJSON[api.Detail](m.lab.t, []byte(m.must("show", name, "--json")))
	m.wantCurves(run.ID, curve)
}

// The release died together with a job that was overwriting epoch 1, so it never examined the final
// directory.
func TestReleasedRestorePointSurvivesAPowerCut(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	for _, released := range versionsWithRuns {
		t.Run(fmt.Sprint(released), func(t *testing.T) {
			t.Parallel()
			m := releaseOf(t, fmt.Sprint(released)).startInPlace(t, "killed")
			m.wantCompleted("power-cut", 2, "loaded epoch 1\n")
		})
	}
}
