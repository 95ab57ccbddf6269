package metrics

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// saveTrainerState writes the state of a checkpoint as transformers does, with a final newline.
func (p *place) saveTrainerState(dir string, steps int) {
	var rows []string
	for step := 1; step <= steps; step++ {
		rows = append(rows, fmt.Sprintf(`    {"eval_loss": %d, "step": %d}`, 10-step, step))
	}
	p.write(dir+"/trainer_state.json", "{\n  \"log_history\": [\n"+strings.Join(rows, ",\n")+"\n  ]\n}\n")
}

func TestTrainersStatesAreOneLog(t *testing.T) {
	p := newPlace(t)
	for steps := 1; steps <= 3; steps++ {
		p.saveTrainerState(fmt.Sprint("out/checkpoint-", steps), steps)
		p.update(true)
		if logs := p.run.Logs(); len(logs) != 1 {
			t.Fatalf("after %d saves, the logs are %+v", steps, logs)
		}
	}
	const whole = "eval_loss: 1=9 2=8 3=7 (last 7, min 7 at 3, max 9 at 1)\n"
	p.want(whole)

	p.write("out/checkpoint-4/trainer_state.json", "") // seen before its content
	p.update(true)
	p.want(whole)

	// With save_total_limit=1, the Trainer keeps only its best checkpoint in the end.
	for _, dir := range []string{"checkpoint-1", "checkpoint-3", "checkpoint-4"} {
		if err := os.RemoveAll(filepath.Join(p.dir, "out", dir)); err != nil {
			t.Fatal(err)
		}
	}
	p.update(true)
	p.want(whole)
}

func TestEachTrainerHasOneLog(t *testing.T) {
	for saved, want := range map[string]string{
		"a/checkpoint-1 a/checkpoint-2 b/checkpoint-1 b/checkpoint-2": "a/checkpoint-2 b/checkpoint-2",
		"a/checkpoint-1 a":                 "a",
		"a/checkpoint-1 trainer-history/a": "trainer-history/a",
		"a/checkpoint-1 best":              "a/checkpoint-1",
		"a b":                              "a b",
	} {
		p := newPlace(t)
		for dir := range strings.FieldsSeq(saved) {
			p.saveTrainerState(dir, 2)
			if _, err := p.run.Update(t.Context(), p.now, false); err != nil {
				t.Fatal(err)
			}
		}
		var got []string
		for _, log := range p.run.Logs() {
			got = append(got, filepath.Dir(log.File))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: the logs are %q, want %s", saved, got, want)
		}
	}
}
