package pick

import (
	"slices"
	"strings"
	"testing"
)

func TestWhichCheckpointsCanBeDeleted(t *testing.T) {
	for _, c := range []struct{ name, best, published, goes, stays string }{
		{
			name: "epochs", best: "out/model_3.pt",
			goes:  "out/model_1.pt out/optimizer_1.pt out/last.pt out/latest.pt>out/model_1.pt",
			stays: "out/model_3.pt out/optimizer_3.pt out/best_ema.pt out/centers.pt out/features_epoch1.pt data/model_1.pt pretrained_model.pth log.csv",
		},
		{
			name: "directories", best: "out/checkpoint-500",
			goes:  "out/checkpoint-100/model.safetensors out/checkpoint-100/optimizer.pt out/checkpoint-100/global_step100/mp_rank_00.pt",
			stays: "out/checkpoint-500/optimizer.pt out/checkpoint-500/global_step500/mp_rank_00.pt out/checkpoint-100/trainer_state.json",
		},
		{
			name: "a link is the best", best: "best.pt",
			goes:  "epoch_1.pt",
			stays: "best.pt>epoch_2.pt epoch_2.pt last.pt>epoch_2.pt",
		},
		{
			name: "a link to a directory", best: "best_model",
			goes:  "checkpoint-1/model.safetensors",
			stays: "best_model>checkpoint-2 checkpoint-2/model.safetensors latest>checkpoint-1",
		},
		{
			name: "trainings with a directory each", best: "seed1/epoch_1.pt seed2/epoch_2.pt",
			goes:  "seed1/epoch_2.pt seed1/optimizer_2.pt seed2/epoch_1.pt",
			stays: "seed1/epoch_1.pt seed1/optimizer_1.pt seed2/epoch_2.pt shared/optimizer_2.pt",
		},
		{
			name: "a training in the directory of another", best: "out/stage1/model_3.pt out/model_5.pt",
			goes:  "out/stage1/model_5.pt out/model_4.pt",
			stays: "out/stage1/model_3.pt out/optimizer_3.pt out/model_5.pt",
		},
		{
			name: "a link in another directory", best: "links/best.pt",
			goes:  "out/epoch_1.pt",
			stays: "links/best.pt>out/epoch_2.pt out/epoch_2.pt links/optimizer_2.pt",
		},
		{name: "the series of the best", best: "net_g_20.pth", goes: "net_g_10.pth", stays: "net_g_20.pth net_d_20.pth"},
		{name: "published", best: "best.pt", published: "state9", goes: "state9/0.dat state1/0.dat", stays: "best.pt state9/log.csv other/0.dat"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := sorter{names: newCheckpointNames(), published: strings.Fields(c.published), best: map[string]choice{}}
			for i, best := range strings.Fields(c.best) {
				s.best[best] = choice{training: i + 1}
			}
			var files []*Saved
			entries := strings.Fields(c.goes + " " + c.stays)
			for _, entry := range entries {
				parts := strings.Split(entry, ">")
				files = append(files, &Saved{Path: parts[0], targets: parts[1:]})
			}
			s.sort(files)
			for i, f := range files {
				if want := slices.Contains(strings.Fields(c.goes), entries[i]); f.Stays.IsZero() != want {
					t.Errorf("%s: deleted is %v (%s)", entries[i], !want, f.Stays)
				}
			}
		})
	}
}
