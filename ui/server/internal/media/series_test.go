package media

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// written returns files whose modification times increase by apart.
func written(paths []string, apart time.Duration) (files []runs.File) {
	for i, path := range paths {
		files = append(files, runs.File{Path: path, Size: 1, Modified: time.Unix(17e8, 0).Add(time.Duration(i) * apart)})
	}
	return files
}

// told formats series as "directory axis: step=sample …".
func told(all []*Series) string {
	var parts []string
	for _, s := range all {
		text := strings.TrimSpace(s.Dir+" "+s.Axis) + ":"
		for _, f := range s.All {
			if text += " "; s.Axis != "" {
				text += fmt.Sprint(f.Step, "=")
			}
			text += f.Sample
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " | ")
}

func TestFilesAreGroupedAsPeopleNameThem(t *testing.T) {
	for _, c := range []struct {
		paths string
		apart time.Duration
		want  string
	}{
		{"samples/epoch_012.png samples/epoch_002.png", 0, "samples epoch: 2= 12="},
		{"samples/epoch_012.png", 0, "samples epoch: 12="},
		{"epoch3/img_07.jpg epoch3/img_10.jpg epoch10/img_07.jpg epoch10/img_10.jpg", 0, ". epoch: 3=img_07 3=img_10 10=img_07 10=img_10"},
		{"vis/epoch_1/cat.jpg vis/epoch_1/dog.jpg vis/epoch_2/cat.jpg", 0, "vis epoch: 1=cat 1=dog 2=cat"},
		{"train3/val_batch0_pred.jpg train3/val_batch1_pred.jpg train3/val_batch0_labels.jpg", time.Minute, "train3: val_batch0_labels val_batch0_pred val_batch1_pred"},
		{"step-1000_seed-3.png step-1000_seed-4.png step-2000_seed-3.png", 0, ". step: 1000=seed-3 1000=seed-4 2000=seed-3"},
		{"step-1000_seed-3.png step-2000_seed-3.png", 0, ". step: 1000=seed-3 2000=seed-3"},
		{"web/epoch001_fake_B.png web/epoch001_real_A.png web/epoch002_fake_B.png", 0, "web epoch: 1=fake_B 1=real_A 2=fake_B"},
		{"samples_gs-001000_e-000003_b-000100.png samples_gs-002000_e-000006_b-000200.png", 0, ". step: 1000=samples_b-* 2000=samples_b-*"},
		{"epoch=1-step=500.png epoch=1-step=900.png epoch=2-step=1300.png", 0, ". step: 500= 900= 1300="},
		{"e1_iter0.png e1_iter50.png e2_iter0.png e2_iter50.png", 0, ". epoch: 1=iter0 1=iter50 2=iter0 2=iter50"},
		{"epoch_1_loss_0.93.png epoch_2_loss_0.5.png", 0, ". epoch: 1=loss_* 2=loss_*"},
		{"valEpoch7.png valEpoch8.png", 0, ". epoch: 7=val 8=val"},
		{"out/20k_steps.png out/5k_steps.png", 0, "out step: 5000= 20000="},
		{"결과/3에폭_고양이.png 결과/4에폭_고양이.png", 0, "결과 epoch: 3=고양이 4=고양이"},
		{"lr1e-3_ep50/pred.png", 0, "lr1e-3_ep50: pred"},
		{"lr0.1_epochs50/samples/epoch_3.png lr0.1_epochs50/samples/epoch_4.png", 0, "lr0.1_epochs50/samples epoch: 3= 4="},
		{"fakes000000.png fakes000400.png fakes000800.png fakes000950.png", 0, ". number: 0=fakes 400=fakes 800=fakes 950=fakes"},
		{"sample-1.png sample-2.png sample-3.png", time.Minute, ". number: 1=sample 2=sample 3=sample"},
		{"pred/000139.jpg pred/000285.jpg pred/000632.jpg", 30 * time.Millisecond, "pred: 000139 000285 000632"},
		{"val/1/cat.png val/2/cat.png", 0, "val number: 1=cat 2=cat"},
		{"vis/case_1/step_5.png vis/case_2/step_5.png vis/case_1/step_9.png", 0, "vis step: 5=case_1 5=case_2 9=case_1"},
		{"images/pred_1_3fa9c0d1e2f3a4b5c6d7.png images/pred_2_0b1c0d1e2f3a4b5c6d7e.png", time.Minute, "images number: 1=pred 2=pred"},
		{"plot.png plot.svg clip_step5.mp4 a.csv b.wav", 0, ".: plot plot (2) | . step: 5=clip | .: b | .: a"},
	} {
		if got := told(Group(written(strings.Fields(c.paths), c.apart), 1)); got != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.paths, got, c.want)
		}
	}
}

func TestAnInterruptedRunHasOneSeries(t *testing.T) {
	first := Group(written([]string{"s/epoch_1.png", "s/epoch_2.png", "s/epoch_3.png", "labels.png"}, 0), 1)
	all := Join(Group(written([]string{"s/epoch_3.png", "s/epoch_4.png"}, 0), 2), first)
	if got := told(all); got != "s epoch: 1= 2= 3= 4= | .: labels" || all[0].All[1].Attempt != 1 || all[0].All[2].Attempt != 2 || all[0].Newest.Step != 4 {
		t.Errorf("joined: %s, %+v", got, all[0].All)
	}
}

func TestWhatARunWasGivenIsNoResult(t *testing.T) {
	files := append(written([]string{"data/train/1.jpg", ".cache/a.png", "best.pt", "A.PNG"}, 0), runs.File{Path: "code/logo.png", Size: 1, Modified: fsm.CodeTime()})
	if got := slices.DeleteFunc(files, func(f runs.File) bool { return !IsResult(f) }); len(got) != 1 || got[0].Path != "A.PNG" {
		t.Errorf("results: %v", got)
	}
}

// For any names, each file is in exactly one series, and no two files of a series have the same
// step and sample.
func TestEveryFileHasOnePlace(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		word := rapid.SampledFrom([]string{"epoch", "step", "e", "ep", "global_step", "steps", "img", "k", "에폭", "/", "/", "_", "-", ".", " ", "0", "1", "2", "10", "0.5", "#%"})
		path := rapid.Map(rapid.SliceOfN(word, 1, 7), func(words []string) string { return strings.Join(words, "") + ".png" })
		paths := rapid.SliceOfNDistinct(path, 1, 30, rapid.ID).Draw(t, "paths")
		var found []string
		for _, s := range Group(written(paths, time.Minute), 1) {
			for i, f := range s.All {
				if found = append(found, f.Path); i > 0 && f.Step == s.All[i-1].Step && f.Sample == s.All[i-1].Sample {
					t.Fatalf("%s and %s have one place", f.Path, s.All[i-1].Path)
				}
			}
		}
		if slices.Sort(found); !slices.Equal(found, slices.Sorted(slices.Values(paths))) {
			t.Fatalf("the series have %q", found)
		}
	})
}

func BenchmarkGroup100000(b *testing.B) {
	var paths []string
	for i := range 100_000 {
		paths = append(paths, fmt.Sprintf("vis/epoch_%03d/img_%04d_pred.jpg", i/500, i%500))
	}
	files := written(paths, time.Millisecond)
	for b.Loop() {
		if all := Group(files, 1); len(all) != 1 || len(all[0].Steps) != 200 {
			b.Fatalf("%d series", len(all))
		}
	}
}
