package metrics

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats/eventtest"
)

// brief lists every series with its points, and the notes about the files.
func (p *place) brief() string {
	p.Helper()
	var b strings.Builder
	for _, s := range p.run.Series() {
		list, err := p.run.Draw(s, Window{From: math.Inf(-1), To: math.Inf(1), Want: MaxBuckets})
		if err != nil {
			p.Fatal(err)
		}
		fmt.Fprintf(&b, "%s:", s.Key)
		for _, v := range list {
			fmt.Fprintf(&b, " %v=%v", v.From, v.Last)
		}
		if !math.IsNaN(s.Since) {
			fmt.Fprintf(&b, " diverged at %v", s.Since)
		}
		b.WriteByte('\n')
	}
	for _, n := range p.run.Notes() {
		fmt.Fprintln(&b, n.Text)
	}
	return b.String()
}

// The file formats of different tools produce the same curves.
func TestFilesOfTools(t *testing.T) {
	scalars := func(first int, tag string, values ...float64) string {
		var bodies [][]byte
		for i, v := range values {
			bodies = append(bodies, eventtest.Event(1.8e9+float64(i), int64(first+i), eventtest.Scalar{Tag: tag, Value: v}))
		}
		return string(eventtest.File(bodies...))
	}
	for _, c := range []struct {
		name  string
		files map[string]string
		want  string
	}{
		{"Lightning, with the helper beside its own logger", map[string]string{
			"lightning_logs/version_0/metrics.csv":  "epoch,step,train_loss,val_acc\n0,9,,0.8999999761581421\n0,9,1.5,\n1,19,,0.949999988079071\n1,19,0.5,\n",
			"lightning_logs/version_0/hparams.yaml": "lr: 0.1\n",
			"metrics.jsonl":                         `{"step": 1, "time": 1800000000.5, "val_acc": 0.8999999761581421, "train_loss": 1.25}` + "\n" + `{"step": 2, "time": 1800000001.5, "val_acc": 0.949999988079071, "train_loss": 0.75}` + "\n",
		}, "epoch: 9=0 9=0 19=1 19=1\ntrain_loss: 1=1.25 2=0.75\nval_acc: 1=0.9 2=0.95\nversion_0/train_loss: 9=1.5 19=0.5\n"},
		{"Hugging Face", map[string]string{
			"out/checkpoint-2/trainer_state.json": "{\n  \"best_metric\": null,\n  \"epoch\": 1.0,\n  \"global_step\": 2,\n  \"log_history\": [\n    {\n      \"epoch\": 0.5,\n      \"loss\": 0.5,\n      \"step\": 1\n    },\n" +
				"    {\n      \"epoch\": 1.0,\n      \"eval_accuracy\": 0.25,\n      \"eval_runtime\": 3.5,\n      \"step\": 2\n    }\n  ],\n  \"max_steps\": 2\n}",
			"out/runs/Dec20_10-00-00_gpu1/events.out.tfevents.1797745858.gpu1.31696.0": scalars(1, "train/loss", 0.5),
			"out/runs/Dec20_10-00-00_gpu1/events.out.tfevents.1797745900.gpu1.31696.1": scalars(2, "eval/accuracy", 0.25),
		}, "epoch: 1=0.5 2=1\neval_accuracy: 2=0.25\neval_runtime: 2=3.5\nloss: 1=0.5\n"},
		{"Hugging Face's second event file", map[string]string{
			"runs/Dec20_10-00-00_gpu1/events.out.tfevents.1797745858.gpu1.31696.0": scalars(1, "eval/accuracy", 0.1, 0.2),
			"runs/Dec20_10-00-00_gpu1/events.out.tfevents.1797745900.gpu1.31696.1": scalars(3, "eval/accuracy", 0.3),
		}, "eval/accuracy: 1=0.1 2=0.2 3=0.3\n"},
		{"torch add_scalars", map[string]string{
			"runs/Dec20_10-00-00_gpu1/events.out.tfevents.1797745858.gpu1.3.0":            scalars(1, "lr", 0.1),
			"runs/Dec20_10-00-00_gpu1/loss_train/events.out.tfevents.1797745859.gpu1.3.1": scalars(1, "loss", 1, 0.5),
			"runs/Dec20_10-00-00_gpu1/loss_val/events.out.tfevents.1797745859.gpu1.3.2":   scalars(1, "loss", 2, 1.5),
		}, "loss_train/loss: 1=1 2=0.5\nloss_val/loss: 1=2 2=1.5\nlr: 1=0.1\n"},
		{"Keras, TensorBoard", map[string]string{
			"logs/fit/20261220-100000/train/events.out.tfevents.1797745858.gpu1.3.0.v2":      scalars(0, "epoch_loss", 1, 0.5),
			"logs/fit/20261220-100000/validation/events.out.tfevents.1797745859.gpu1.3.1.v2": scalars(0, "epoch_loss", 2, 1.5),
		}, "train/epoch_loss: 0=1 1=0.5\nvalidation/epoch_loss: 0=2 1=1.5\n"},
		{"Keras, CSVLogger and a saved history", map[string]string{
			"training.log": "epoch,accuracy,loss,val_loss\n0,0.5,2,1\n1,0.75,1,0.5\n",
			"history.json": `{"accuracy": [0.5, 0.75], "loss": [2, 1], "val_loss": [1, 0.5]}`,
		}, "accuracy: 1=0.5 2=0.75\nloss: 1=2 2=1\nval_loss: 1=1 2=0.5\n"},
		{"Ultralytics", map[string]string{
			"runs/detect/train/results.csv": "epoch,time,train/box_loss,metrics/mAP50(B)\n1,17.3,1.5,0.1\n2,34.6,1.25,0.2\n",
			"runs/detect/train/args.yaml":   "epochs: 2\n",
		}, "metrics/mAP50(B): 1=0.1 2=0.2\ntime: 1=17.3 2=34.6\ntrain/box_loss: 1=1.5 2=1.25\n"},
		{"Ultralytics before 2024", map[string]string{
			"results.csv": "                  epoch,         train/box_loss\n                      0,                   0.05\n                      1,                  0.025\n",
		}, "train/box_loss: 0=0.05 1=0.025\n"},
		{"mmengine", map[string]string{
			"work/20261220_100000/vis_data/scalars.json":         `{"lr": 0.01, "loss": 2.5, "time": 0.3, "epoch": 1, "iter": 50, "step": 50}` + "\n" + `{"lr": 0.02, "loss": 1.5, "time": 0.2, "epoch": 1, "iter": 100, "step": 100}` + "\n" + `{"accuracy/top1": 55.0, "step": 1}` + "\n",
			"work/20261220_100000/vis_data/20261220_100000.json": `{"lr": 0.01, "loss": 2.5, "time": 0.3, "epoch": 1, "iter": 50, "step": 50}` + "\n" + `{"lr": 0.02, "loss": 1.5, "time": 0.2, "epoch": 1, "iter": 100, "step": 100}` + "\n" + `{"accuracy/top1": 55.0, "step": 1}` + "\n",
			"work/20261220_100000/20261220_100000.log":           "2026/12/20 10:00:00 - mmengine - INFO - Epoch(train)  [1][ 50/100]  lr: 1.0e-02  loss: 2.5\n",
		}, "accuracy/top1: 1=55\nepoch: 50=1 100=1\nloss: 50=2.5 100=1.5\nlr: 50=0.01 100=0.02\ntime: 50=0.3 100=0.2\n"},
		{"mmcv, whose iterations begin anew in each epoch", map[string]string{
			"20261220_100000.log.json": `{"env_info": "x", "seed": 3, "exp_name": "a.py"}` + "\n" + `{"mode": "train", "epoch": 1, "iter": 50, "loss": 2}` + "\n" + `{"mode": "train", "epoch": 1, "iter": 100, "loss": 1.5}` + "\n" +
				`{"mode": "train", "epoch": 2, "iter": 50, "loss": 1}` + "\n" + `{"mode": "val", "epoch": 2, "iter": 100, "bbox_mAP": 0.5}` + "\n",
		}, "train/epoch: 50=1 100=1 150=2\ntrain/loss: 50=2 100=1.5 150=1\nval/bbox_mAP: 200=0.5\nval/epoch: 200=2\n"},
		{"detectron2", map[string]string{
			"output/metrics.json": `{"data_time": 0.01, "iteration": 19, "total_loss": 2.5, "time": 0.2}` + "\n" + `{"data_time": 0.01, "iteration": 39, "total_loss": NaN, "time": 0.2}` + "\n",
		}, "data_time: 19=0.01 39=0.01\ntime: 19=0.2 39=0.2\ntotal_loss: 19=2.5 39=NaN diverged at 39\n"},
		{"timm", map[string]string{"output/train/x/summary.csv": "epoch,train_loss,eval_top1\n0,2.5,10.5\n1,1.5,20.5\n"}, "eval_top1: 0=10.5 1=20.5\ntrain_loss: 0=2.5 1=1.5\n"},
		{"DETR, DINO, MAE", map[string]string{
			"out/log.txt": `{"train_lr": 0.1, "train_loss": 2.5, "test_coco_eval_bbox": [0.1, 0.2, 0.05, 0, 0, 0, 0, 0, 0, 0, 0, 0], "epoch": 0}` + "\n",
		}, "test_coco_eval_bbox/AP: 0=0.1\ntest_coco_eval_bbox/AP50: 0=0.2\ntest_coco_eval_bbox/AP75: 0=0.05\ntest_coco_eval_bbox/APl: 0=0\ntest_coco_eval_bbox/APm: 0=0\ntest_coco_eval_bbox/APs: 0=0\n" +
			"test_coco_eval_bbox/AR1: 0=0\ntest_coco_eval_bbox/AR10: 0=0\ntest_coco_eval_bbox/AR100: 0=0\ntest_coco_eval_bbox/ARl: 0=0\ntest_coco_eval_bbox/ARm: 0=0\ntest_coco_eval_bbox/ARs: 0=0\ntrain_loss: 0=2.5\ntrain_lr: 0=0.1\n"},
		{"cvlab-kit, of a training that diverged", map[string]string{
			"logs/x/run.csv": "step,train_loss,val_loss,accuracy\n1,0.5,0.75,0.5\n2,0.25,0.5,0.75\n3,,,0.125\n4,,,0.125\n",
		}, "accuracy: 1=0.5 2=0.75 3=0.125 4=0.125\ntrain_loss: 1=0.5 2=0.25 3=NaN 4=NaN diverged at 3\nval_loss: 1=0.75 2=0.5 3=NaN 4=NaN diverged at 3\n"},
		{"cvlab-kit, two stages", map[string]string{
			"logs/x/run.csv": "step,warm_loss,train_loss\n1,0.5,\n2,0.25,\n3,,2\n4,,1\n",
		}, "train_loss: 3=2 4=1\nwarm_loss: 1=0.5 2=0.25\n"},
		{"train.csv beside val.csv", map[string]string{"train.csv": "epoch,loss\n1,2\n2,1\n", "val.csv": "epoch,loss\n1,3\n2,2.5\n"}, "train/loss: 1=2 2=1\nval/loss: 1=3 2=2.5\n"},
		{"the last values as JSON", map[string]string{"metrics.json": "{\n  \"accuracy\": 0.93,\n  \"f1\": 0.9\n}\n"}, "accuracy: 1=0.93\nf1: 1=0.9\n"},
		{"settings as JSON", map[string]string{"log_config.json": `{"hidden_size": 768, "layers": 12}`, "config.json": `{"loss": 1}`}, ""},
		{"text for people", map[string]string{
			"train.log": "2026-12-20 10:00:00,123 INFO start\n2026-12-20 10:00:01,456 INFO epoch 1, loss 0.5\n", "log.txt": "loss 0.5\nloss 0.4\nloss 0.3\n", "requirements.txt": "torch==2\n",
		}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPlace(t)
			for name, text := range c.files {
				p.write(name, text)
			}
			p.end()
			if diff := cmp.Diff(c.want, p.brief()); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
}

// end reads the files of a finished run.
func (p *place) end() {
	p.Helper()
	if _, err := p.run.Update(p.Context(), p.now, true); err != nil {
		p.Fatal(err)
	}
}

// Text files come in many encodings and formats. Each yields the same curve as the clean file, or a
// note with the problem and its location.
func TestTextAsPeopleSaveIt(t *testing.T) {
	const clean = "acc: 100=0.5 200=0.75\nloss: 100=2.5 200=1.25\n"
	wide := func(text string, high, low int) string {
		var b strings.Builder
		for _, c := range []byte(text) {
			pair := [2]byte{}
			pair[high] = 0
			pair[low] = c
			b.Write(pair[:])
		}
		return b.String()
	}
	const plain = "step,loss,acc\n100,2.5,0.5\n200,1.25,0.75\n"
	for _, c := range []struct{ name, file, text, want string }{
		{"clean", "a.csv", plain, clean},
		{"byte-order mark", "a.csv", "\ufeff" + plain, clean},
		{"UTF-16", "a.csv", "\xff\xfe" + wide(plain, 1, 0), clean},
		{"UTF-16, big-endian", "a.csv", "\xfe\xff" + wide(plain, 0, 1), clean},
		{"name in capitals", "METRICS.CSV", plain, clean},
		{"Windows", "a.csv", strings.ReplaceAll(plain, "\n", "\r\n"), clean},
		{"old Mac", "a.csv", strings.ReplaceAll(plain, "\n", "\r"), clean},
		{"tabs", "a.tsv", strings.ReplaceAll(plain, ",", "\t"), clean},
		{"semicolons", "a.csv", strings.ReplaceAll(plain, ",", ";"), clean},
		{"semicolons and decimal commas", "a.csv", strings.ReplaceAll(strings.ReplaceAll(plain, ",", ";"), ".", ","), clean},
		{"decimal commas in quotes", "a.csv", "step,loss,acc\n100,\"2,5\",\"0,5\"\n200,\"1,25\",\"0,75\"\n", clean},
		{"for Excel", "a.csv", "sep=;\r\n" + strings.ReplaceAll(plain, ",", ";"), clean},
		{"blanks", "metrics.txt", "step loss acc\n100 2.5 0.5\n200 1.25 0.75\n", clean},
		{"numpy's header", "a.csv", "# " + plain, clean},
		{"numpy's blanks", "loss.txt", "# step loss acc\n1.000000000000000000e+02 2.5 5e-01\n2.000000000000000000e+02 1.25 7.5e-01\n", clean},
		{"a comment above", "a.csv", "# lr=0.1, batch=32, seed=1\n#step,loss,acc\n100,2.5,0.5\n200,1.25,0.75\n", clean},
		{"a title above", "a.csv", "My run\n\n" + plain, clean},
		{"quotes and spaces", "a.csv", "\"step\", \"loss\" , 'acc'\n\"100\", \"2.5\", 0.5\n 200 ,1.25, \"0.75\"\n", clean},
		{"tensors", "a.csv", "step,loss,acc\n100,tensor(2.5),\"tensor(0.5, device='cuda:0')\"\n200,\"tensor(1.2500, grad_fn=<MeanBackward0>)\",np.float64(0.75)\n", clean},
		{"tensors without quotes", "a.csv", "step,loss,acc\n100,tensor(2.5, device='cuda:0'),0.5\n200,tensor([1.25]),[0.75]\n", clean},
		{"32 bits in 64", "a.csv", "step,loss\n1,0.10000000149011612\n2,0.1\n", "loss: 1=0.1 2=0.1\n"},
		{"epochs in words", "a.csv", "epoch,loss\n1/10,2\nEpoch 2,1\n[3/10],0.5\n", "loss: 1=2 2=1 3=0.5\n"},
		{"a second header", "a.csv", plain + "step,acc\n300,1\n", "acc: 100=0.5 200=0.75 300=1\nloss: 100=2.5 200=1.25\n"},
		{"only a loss", "a.csv", "loss\n0,5\n0,25\n", "loss: 1=0.5 2=0.25\n"},
		{"Korean, CP949", "a.csv", "epoch,\xbc\xd5,\xbd\xc7\n1,0.5,2\n", "%BC%D5: 1=0.5\n%BD%C7: 1=2\n"},
		{"French, Windows-1252", "a.csv", "epoch;pr\xe9cision\n1;0,5\n", "pr%E9cision: 1=0.5\n"},
		{"JSON lines with a mark", "m.jsonl", "\ufeff{\"step\":1,\"loss\":2}\n{\"step\":2,\"loss\":1}\n", "loss: 1=2 2=1\n"},
		{"JSON lines, UTF-16", "m.jsonl", "\xff\xfe" + wide("{\"step\":1,\"loss\":2}\n{\"step\":2,\"loss\":1}\n", 1, 0), "loss: 1=2 2=1\n"},
		{"a list of rows", "log.json", "[\n{\"step\":1,\"loss\":2},\n{\"step\":2,\"loss\":1}\n]\n", "loss: 1=2 2=1\n"},
		{"numbers as text", "m.jsonl", "{\"step\":\"1/2\",\"loss\":\"0.5\",\"acc\":\"tensor(0.25)\"}\n", "acc: 1=0.25\nloss: 1=0.5\n"},

		{"no header", "a.csv", "1,0.5\n2,0.25\n", "a.csv, line 1: found numbers instead of column names, so the table is not charted; add a header such as step,loss\n"},
		{"decimal commas between commas", "a.csv", "step,loss\n1,0,5\n2,0,25\n", "a.csv, line 2: 3 values for 2 columns, so the table is not charted; if you use decimal commas, separate the columns with semicolons\n"},
		{"a plain log", "info.log", "2020-01-01 03:06:28,512 - train - INFO - Net(\n  (conv1): Conv2d(1, 10, kernel_size=(5, 5), stride=(1, 1))\n", ""},
		{"a unit", "a.csv", "step,acc\n1,90pt\n2,0.5\n", "acc: 2=0.5\na.csv, line 2: skipped \"90pt\" in column acc, which is not a number\n"},
		{"a damaged step", "a.csv", "step,loss\n1,2\nx,3\n", "loss: 1=2\na.csv, line 3: \"x\" is not a valid step, so the line is skipped\n"},
		{"a damaged line of JSON", "m.jsonl", "{\"step\":1,\"loss\":2}\n{\"step\":2,\"lo\n{\"step\":3,\"loss\":1}\n", "loss: 1=2 3=1\nm.jsonl, line 2: skipped invalid JSON\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPlace(t)
			p.write(c.file, c.text)
			p.end()
			if diff := cmp.Diff(c.want, p.brief()); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
}

// A diverged run is detected for every spelling of NaN, and its earlier good values do not count.
func TestDiverged(t *testing.T) {
	for file, text := range map[string]string{
		"a.csv": "step,loss\n1,0.5\n2,nan\n3,nan\n", "b.csv": "step,loss\n1,0.5\n2,NaN\n3,-nan(ind)\n", "c.csv": "step,loss\n1,0.5\n2,tensor(nan)\n3,inf\n",
		"a.jsonl": "{\"step\":1,\"loss\":0.5}\n{\"step\":2,\"loss\":NaN}\n{\"step\":3,\"loss\":Infinity}\n", "b.jsonl": "{\"step\":1,\"loss\":0.5}\n{\"step\":2,\"loss\":\"NaN\"}\n{\"step\":3,\"loss\":\"nan\"}\n",
		"c.jsonl":                 "{\"step\":1,\"loss\":0.5}\n{\"step\":2,\"loss\":null}\n{\"step\":3,\"loss\":null}\n",
		"events.out.tfevents.1.h": string(eventtest.File(eventtest.Event(1, 1, eventtest.Scalar{Tag: "loss", Value: 0.5}), eventtest.Event(2, 2, eventtest.Scalar{Tag: "loss", Value: math.NaN()}), eventtest.Event(3, 3, eventtest.Scalar{Tag: "loss", Value: math.NaN(), Tensor: true}))),
	} {
		p := newPlace(t)
		p.write(file, text)
		p.end()
		s := p.run.Series()
		if len(s) != 1 || formats.Finite(s[0].All.Last) || s[0].Since != 2 || s[0].All.To != 3 || s[0].All.N != 3 {
			t.Errorf("%s: %+v", file, s)
		}
	}
	// A single bad step from which training recovered is a gap. A value that is missing in some
	// rows is not NaN.
	p := newPlace(t)
	p.write("a.csv", "step,loss\n1,0.5\n2,nan\n3,0.25\n")
	p.write("b.jsonl", "{\"step\":1,\"acc\":0.5}\n{\"step\":2,\"acc\":null}\n{\"step\":3,\"acc\":0.25}\n{\"step\":4,\"acc\":null}\n")
	p.end()
	if got, want := p.brief(), "acc: 1=0.5 2=NaN 3=0.25\nloss: 1=0.5 2=NaN 3=0.25\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// A table about images is a plain file. A table without a step is a curve if it has training
// metrics or grows row by row.
func TestTablesThatAreFiles(t *testing.T) {
	for text, want := range map[string]bool{
		"image_id,class,cross_entropy_loss,correct\n0,1,0.5,1\n1,2,0.25,0\n": false,
		"id,label,prob\n1,0,0.5\n":                          false,
		"epoch,image_id,loss\n1,1,0.5\n1,2,0.25\n1,3,0.5\n": false,
		",cat,dog\ncat,5,1\ndog,2,7\n":                      false,
		"class,precision,recall,f1\ncat,0.5,0.5,0.5\n":      false,
		"fpr,tpr,threshold\n0,0,1\n0.5,0.75,0.5\n":          false,
		"loss,accuracy\n2,0.5\n1,0.75\n":                    true,
		",loss,accuracy\n0,2,0.5\n1,1,0.75\n":               true,
		"step,cat,dog\n1,5,1\n2,2,7\n":                      true,
	} {
		p := newPlace(t)
		p.write("t.csv", text)
		p.end()
		if got := len(p.run.Series()) > 0; got != want {
			t.Errorf("%q is drawn: %t", text, got)
		}
	}
	p := newPlace(t)
	text := "cat,dog\n"
	for i := range 4 {
		text += fmt.Sprintf("%d,%d\n", i, 2*i)
		p.write("t.csv", text)
		p.update(true)
		want := 0
		if i >= grownEnough {
			want = 2
		}
		if got := len(p.run.Series()); got != want {
			t.Errorf("after %d rows: %d series, want %d", i+1, got, want)
		}
	}
}
