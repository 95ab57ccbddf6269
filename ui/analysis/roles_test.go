package analysis

import (
	"math"
	"strings"
	"testing"
)

// roleIn returns the role of a key in trials such as "a=1 b=2; a=2". One that has the word
// "pending" has no result.
func roleIn(key, list string) string {
	var trials []Trial
	for text := range strings.SplitSeq(list, ";") {
		var x Trial
		text, pending := strings.CutSuffix(text, "pending")
		if pending {
			x.Value = math.NaN()
		}
		x.Settings, _ = WithCommand(nil, strings.Fields(strings.ReplaceAll(text, "#", key+"=")))
		trials = append(trials, x)
	}
	for _, k := range NewTable(trials).Keys() {
		if k.Key == key {
			return k.Role
		}
	}
	return ""
}

func TestRoles(t *testing.T) {
	// In trials, # stands for each of the keys.
	for _, c := range []struct{ keys, trials, want string }{
		{"seed random_seed manualSeed manualseed SEED RNG_SEED trainer.seed seed_everything", "#5; #7", roleSeed},
		{"fold fold_idx fold-id foldIndex cv_fold kfold_index k_fold_idx data.fold", "#5; #7", roleSeed},
		{"trial trial_id run run_idx run-index random-state", "#5; #7", roleSeed},
		{"num_folds n_seeds n_fold numSeeds folds seed_size n_trials unfold scaffold", "#1; #2", roleSetting},
		{"kfold k_fold fold_num run_id", "#0; #1", roleSeed},
		{"kfold k_fold fold_num", "#5; #10", roleSetting},
		{"run_id out output-dir expName", "#a; #b", roleLabel},

		{"log_file save logging_dir wandb.name trainer.default_root_dir", "#r/9 seed=9; #r/10 seed=10", roleLabel},
		{"log_file", "#a0 m=a seed=0; #a1 m=a seed=1; #b0 m=b seed=0; #b1 m=b seed=1", roleLabel},
		{"master_port gpu gpu_id device", "#0 seed=1; #1 seed=2; #0 seed=3", roleLabel},
		{"config model_name data_dir drop_out n_gpu gpus lr", "#1 seed=1; #2 seed=2", roleSetting},
		{"checkpoint", "#vit1 seed=1; #cnn2 seed=2", roleSetting},
		{"checkpoint", "#e1 seed=1; #e2 seed=1; #e1 seed=2; #e2 seed=2", roleSetting},
		{"checkpoint", "#e1 lr=1; #e2 lr=2", roleSetting},
		{"train_list pretrained filename", "#s/fold0.txt fold=0; #s/fold1.txt fold=1", roleLabel},
		{"model_id", "#a_seed_1 m=a seed=1; #a_seed_2 m=a seed=2; #b_seed_1 m=b seed=1", roleLabel},
		{"log_file", "#a0 init=a_seed7 seed=0; #a1 init=a_seed7 seed=1; #b0 init=b_seed7 seed=0", roleLabel},
		{"filename", "#ETTh1.csv seed=417; #ETTh2.csv seed=93", roleSetting},
		{"config", "#r18_seed1 seed=1; #r50_seed2 seed=2", roleSetting},
		{"config", "#scaffold1 seed=1; #scaffold2 seed=2", roleSetting},
		{"pretrained", "#seed1.pt seed=1; #seed2.pt seed=1; #seed2.pt seed=2", roleSetting},

		{"array_task", "#0 seed=0; #1 seed=1", roleLabel},
		{"array_task", "#0 fold=1 save=r0; #1 fold=2 save=r1", roleLabel},
		{"array_task", "#0 lr=1 seed=0; #1 lr=1 seed=1; #2 lr=2 seed=0; #3 lr=2 seed=1", roleLabel},
		{"array_task", "#0 seed=0; #1 seed=1; #1 seed=1; seed=0", roleLabel},
		{"array_task", "#0 seed=0; #1 seed=1; #2 pending; #3 pending", roleLabel},
		{"array_task", "#0 pending; #1 pending", roleSetting},
		{"array_task", "#0; #1", roleSetting},
		{"array_task", "#0 out=r0; #1 out=r1", roleSetting},
		{"array_task", "#0 seed=0; #1 seed=1; #2", roleSetting},
		{"array_task", "#0 seed=0; #1 seed=1; #2 seed=0; #3 seed=1", roleSetting},
	} {
		for key := range strings.FieldsSeq(c.keys) {
			if got := roleIn(key, c.trials); got != c.want {
				t.Errorf("%s in %q is a %s, want a %s", key, c.trials, got, c.want)
			}
		}
	}
}
