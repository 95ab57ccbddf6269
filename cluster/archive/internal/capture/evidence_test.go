//go:build full

package capture

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
)

func TestUndo(t *testing.T) {
	const (
		trainer = "checkpoint-5/model.safetensors 0.5 checkpoint-5/optimizer.pt 0.5 checkpoint-5/trainer_state.json 9 "
		pair    = "model.pt 1.5 optimizer.pt 9 "
		shards  = "step1/rank0.pt 0.3 step1/rank1.pt 0.3 step1/rank2.pt 9 "
	)
	for name, c := range map[string]struct {
		script string
		end    State
		undone string // the files in which the next attempt's directory differs from the final one
	}{
		"a partial directory":                {trainer + "checkpoint-10/model.safetensors 0.3", Killed, "checkpoint-10/model.safetensors"},
		"an exit is no evidence":             {trainer + "checkpoint-10/model.safetensors 0.3", Failed, ""},
		"the first one":                      {"checkpoint-5/training_args.bin 0.3", Killed, "checkpoint-5/training_args.bin"},
		"a new version of Lightning":         {"version_0/a.yaml 1 version_0/b.ckpt 9 version_1/a.yaml 4", Killed, ""},
		"killed inside a pair":               {pair + "model.pt 1.4", Killed, "model.pt"},
		"a handler saves less":               {pair + "model.pt", Succeeded, ""},
		"a slow pair is torn":                {pair + "model.pt 1.5 torn:optimizer.pt", Failed, "model.pt optimizer.pt"},
		"a whole pair":                       {pair + "model.pt 1.5 optimizer.pt", Killed, ""},
		"a pair that has become quicker":     {pair + "model.pt optimizer.pt", Killed, ""},
		"no new best":                        {"last.pt 1 best.pt 9 last.pt 0.3", Killed, ""},
		"raw bytes have shrunk":              {"model.pt 9 short:model.pt", Killed, "model.pt"},
		"shrunk and open at an exit":         {"model.pt 9 open:model.pt short:model.pt 0.3", Failed, "model.pt"},
		"a smaller final model":              {"model.pt 9 short:model.pt", Succeeded, ""},
		"emptied":                            {"model.pt 9 empty:model.pt", Failed, "model.pt"},
		"numbered saves":                     {"e1.pt 2 e2.pt 2 e3.pt 3 torn:e4.pt", Killed, "e4.pt"},
		"numbered saves in one burst":        {"e1.pt 0.3 e2.pt 0.3 torn:e3.pt", Killed, "e1.pt e2.pt e3.pt"},
		"a whole numbered save":              {"e1.pt 1.5 e2.pt 1.5 e3.pt 1.5 e4.pt 0.3", Killed, ""},
		"deleted to make room":               {"e1.pt 9 rm:e1.pt 1.5 torn:e2.pt", Failed, "e1.pt e2.pt"},
		"killed after the deletion":          {"e1.pt 9 rm:e1.pt 1.5", Killed, "e1.pt"},
		"deleted and written":                {"e1.pt 9 rm:e1.pt 1.5 e2.pt", Killed, ""},
		"deleted for good":                   {"e1.pt 9 rm:e1.pt 9", Killed, ""},
		"deleted beside a best one":          {"best.pt 9 e1.pt 9 rm:e1.pt 0.5 torn:e2.pt", Killed, "e1.pt e2.pt"},
		"deleted amid status updates":        {"e1.pt 9 " + strings.Repeat("status.yaml 0.2 ", 10) + "rm:e1.pt status.yaml 1.5", Killed, "e1.pt status.yaml"},
		"a torn plot":                        {"model.pt 9 model.pt 0.1 torn:loss.png", Killed, ""},
		"only a torn plot":                   {"model.pt 9 torn:loss.png", Killed, "loss.png"},
		"an abandoned torn file":             {"torn:e1.pt 9 e2.pt 3", Killed, ""},
		"a closed file that only looks torn": {"model.pt 9 torn:part.pt 30", Killed, ""},
		"one that is named like a model":     {"torn:features.pt 30", Failed, ""},
		"a hang after a failed save":         {"model.pt 9 cut:model.pt 60", Killed, "model.pt"},
		"an open checkpoint":                 {"e1.pt 9 open:e2.pt 3", Killed, "e2.pt"},
		"a save that hangs":                  {"e1.pt 9 open:e2.pt 30", Killed, "e2.pt"},
		"a file that stays open":             {"open:features.dat 9 model.pt 9 model.pt features.dat 0.3", Killed, ""},
		"quick first saves":                  {"step1/a.pt 0.1 step1/b.pt 0.3 step2/a.pt 0.1 step2/b.pt 0.1", Killed, ""},
		"a missing shard":                    {shards + "step2/rank0.pt 0.3 step2/rank1.pt 0.2", Killed, "step2/rank0.pt step2/rank1.pt"},
		"a missing shard of one directory":   {"e1_rank0.pt 0.3 e1_rank1.pt 9 e2_rank0.pt 0.2", Killed, "e2_rank0.pt"},
		"all shards of one directory":        {"e1_rank0.pt 0.3 e1_rank1.pt 9 e2_rank0.pt 0.2 e2_rank1.pt", Killed, ""},
		"all shards":                         {shards + "step2/rank0.pt 0.3 step2/rank1.pt 0.3 step2/rank2.pt", Killed, ""},
		"shards in another order":            {shards + "step2/rank2.pt 0.3 step2/rank1.pt 0.3 step2/rank0.pt", Killed, ""},
		"saves without a state file":         {"checkpoint-1/pytorch_model.bin checkpoint-1/training_args.bin 5 checkpoint-2/pytorch_model.bin checkpoint-2/training_args.bin 75", Failed, ""},
		"an optional file":                   {"epoch_1/model.pt epoch_1/eval.pkl 5 epoch_2/model.pt 5", Failed, ""},
		"an optional file and a kill":        {"epoch_1/model.pt epoch_1/eval.pkl 5 epoch_2/model.pt 5", Killed, ""},
		"an evaluation follows once":         {"last.pt 4 eval.json 40 last.pt 0.5", Killed, ""},
		"cvlab's files follow a save":        {"last.pt .cvlab-inputs-origin system.jsonl 70 last.pt 0.5", Killed, ""},
		"a save and a status file":           {"status.yaml 3 model.pt 0.1 status.yaml 0.5 status.yaml 0.5 status.yaml 0.5 status.yaml", Killed, ""},
		"an emptied status file":             {"model.pt status.yaml 9 model.pt " + strings.Repeat("0.2 status.yaml ", 25) + "3 empty:status.yaml", Killed, "status.yaml"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withJob(t, func(j *fakeJob) {
				j.play(c.script)
				final := j.end(c.end)
				undone := ""
				if final.Verdict == nil {
					undone = strings.Join(differing(final, j.best(snapshot.Quiet)), " ")
				}
				if undone != c.undone || (final.Evidence.Cause == "") != (c.undone == "") {
					j.t.Errorf("%q is undone because of %+v, want %q", undone, final.Evidence, c.undone)
				}
			})
		})
	}
}
