package metrics

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats/eventtest"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// placed lists the series that a reader produces, with each point as step=value or
// step@epoch=value.
func placed(r formats.Reader, text string, piece int) string {
	series := map[string]string{}
	sink := func(key string, p formats.Point) {
		if series[key] += fmt.Sprintf(" %.4g", p.Step); !math.IsNaN(p.Epoch) {
			series[key] += fmt.Sprintf("@%v", p.Epoch)
		}
		series[key] += fmt.Sprintf("=%v", p.Value)
	}
	for chunk := range slices.Chunk([]byte(text), piece) {
		r.Feed(chunk, sink)
	}
	r.Flush(sink)
	var lines []string
	for key, points := range series {
		lines = append(lines, key+":"+points)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func pointsOf(r formats.Reader, data []byte, piece int) []string {
	var got []string
	sink := func(key string, p formats.Point) {
		line := fmt.Sprintf("%s %v %v", key, p.Step, p.Value)
		if !math.IsNaN(p.Wall) {
			line += fmt.Sprintf(" at %.3f", p.Wall)
		}
		got = append(got, line)
	}
	for chunk := range slices.Chunk(data, piece) {
		r.Feed(chunk, sink)
	}
	r.Flush(sink)
	return got
}

func readerOf(file string) formats.Reader {
	if file == outputFile {
		return printed.NewReader(printed.Options{})
	}
	return formats.NewReader(file)
}

// checkPlaced checks the points of a file, and that the names which release e41a3922 showed for it
// still resolve.
func checkPlaced(t *testing.T, file, text, want string, renamed map[string]string) {
	t.Helper()
	for _, piece := range []int{5, len(text)} {
		if diff := cmp.Diff(strings.TrimSpace(want), placed(readerOf(file), text, piece)); diff != "" {
			t.Fatalf("in pieces of %d (-want +got)\n%s", piece, diff)
		}
	}
	checkRenamed(t, want, renamed)
}

func checkRenamed(t *testing.T, listing string, renamed map[string]string) {
	t.Helper()
	var names []string
	for line := range strings.Lines(strings.TrimSpace(listing)) {
		name, _, _ := strings.Cut(line, ": ")
		names = append(names, name)
	}
	for old, want := range renamed {
		if got := metricname.Match(old, names); got != want {
			t.Errorf("%q resolves to %q, want %q", old, got, want)
		}
	}
}

func TestRecordsOfFiles(t *testing.T) {
	for _, c := range []struct {
		name, file, text, want string
		renamed                map[string]string
	}{
		{"split column", "a.csv", "Epoch,Set,f1,lr\n0,Training,0.9,0.1\n0,Valid,0.5,\n1,Training,0.95,0.01\n1,Valid,0.6,\n1,test_unseen,0.4,\n", `
test_unseen/f1: 1@1=0.4
training/f1: 0@0=0.9 1@1=0.95
training/lr: 0@0=0.1 1@1=0.01
valid/f1: 0@0=0.5 1@1=0.6`, map[string]string{"f1": "valid/f1", "lr": "training/lr"}},
		{"split column without a step", "a.csv", "phase,loss\ntrain,2\nval,3\ntrain,1\nval,2\n", "train/loss: 1=2 2=1\nval/loss: 1=3 2=2", nil},
		{"split column beside an ID", "a.csv", "run_id,epoch,split,acc\nx,1,train,9\nx,1,val,8\nx,2,train,7\n", "train/acc: 1@1=9 2@2=7\nval/acc: 1@1=8", nil},
		{"split column beside two counters", "a.csv", "epoch,step,set,acc\n1,30,train,9\n1,4,val,8\n", "epoch: 30@1=1 30@1=1\ntrain/acc: 30@1=9\nval/acc: 30@1=8", nil},
		{"a stage that is no split", "a.csv", "step,stage,loss\n1,warmup,2\n2,main,1\n", "loss: 1=2 2=1", nil},
		{"one split after the other", "a.csv", "step,mode,loss\n10,train,2\n20,train,1\n10,val,3\n20,val,2\n", "train/loss: 10=2 20=1\nval/loss: 10=3 20=2", nil},
		{"names that have a split", "a.jsonl", `{"step":1,"split":"val","val_acc":0.5,"loss":2}`, "val/loss: 1=2\nval_acc: 1=0.5", map[string]string{"val/val_acc": "val_acc"}},
		{"names that have another split", "a.csv", "step,split,eval_loss,IoU.train\n1,val,2,5\n1,test,3,6\n", "test/IoU.train: 1=6\ntest/eval_loss: 1=3\nval/IoU.train: 1=5\nval/eval_loss: 1=2", nil},
		{"test in place of the epoch", "a.csv", "epoch,acc\n1,0.5\n2,0.75\ntest,0.7\n", "acc: 1@1=0.5 2@2=0.75\ntest/acc: 2@2=0.7", nil},
		{"test without a step", "a.csv", "epoch,loss,test_acc\n1,2,\n2,1,\n,,0.7\n", "loss: 1@1=2 2@2=1\ntest_acc: 2@2=0.7", nil},
		{"test without a step in JSON", "a.jsonl", `{"step":50,"loss":1}` + "\n" + `{"test_acc":0.7,"seconds":3}`, "loss: 50=1\nseconds: 50=3\ntest_acc: 50=0.7", nil},
		{"validation without a step", "a.csv", "epoch,step,loss,val_loss\n1,40,2,\n1,,,3\n", "epoch: 40@1=1\nloss: 40@1=2\nval_loss: 40@1=3", nil},
		{"steps from 0 in each epoch, resumed", "a.csv", "epoch,step,loss\n1,0,9\n1,5,8\n2,0,7\n2,5,6\n3,0,5\n2,5,4\n3,0,3\n", `
epoch: 0@1=1 5@1=1 10@2=2 15@2=2 20@3=3 15@2=2 20@3=3
loss: 0@1=9 5@1=8 10@2=7 15@2=6 20@3=5 15@2=4 20@3=3`, nil},
		{"an epoch that starts at the last step", "a.csv", "epoch,step,loss\n1,5,9\n1,10,8\n2,10,7\n", "epoch: 5@1=1 10@1=1 10@2=2\nloss: 5@1=9 10@1=8 10@2=7", nil},
		{"mmcv by epoch", "a.log.json", `{"mode":"train","epoch":1,"iter":20,"loss":4}
{"mode":"train","epoch":1,"iter":40,"loss":3}
{"mode":"val","epoch":1,"iter":500,"mAP":0.1}
{"mode":"train","epoch":2,"iter":20,"loss":2}
{"mode":"train","epoch":2,"iter":40,"loss":1}
{"mode":"val","epoch":2,"iter":500,"mAP":0.2}`, `
train/epoch: 20@1=1 40@1=1 60@2=2 80@2=2
train/loss: 20@1=4 40@1=3 60@2=2 80@2=1
val/epoch: 40@1=1 80@2=2
val/mAP: 40@1=0.1 80@2=0.2`, nil},
		{"mmcv by iteration", "a.log.json", `{"mode":"train","epoch":3,"iter":800,"loss":4}
{"mode":"val","epoch":3,"iter":70,"mIoU":0.1}
{"mode":"train","epoch":6,"iter":1600,"loss":2}
{"mode":"val","epoch":6,"iter":70,"mIoU":0.2}`, `
train/epoch: 800@3=3 1600@6=6
train/loss: 800@3=4 1600@6=2
val/epoch: 800@3=3 1600@6=6
val/mIoU: 800@3=0.1 1600@6=0.2`, nil},
		{"mmengine", "vis_data/scalars.json", `{"loss":2,"epoch":1,"iter":50,"step":50}` + "\n" + `{"accuracy/top1":55,"step":1}`, "accuracy/top1: 1@1=55\nepoch: 50@1=1\nloss: 50@1=2", nil},
		{"Lightning", "metrics.csv", "epoch,step,lr,train_loss,val_acc\n,0,0.1,,\n0,9,,,0.5\n0,9,,2,\n1,19,,,0.6\n1,19,,1,\n", `
epoch: 9@0=0 9@0=0 19@1=1 19@1=1
lr: 0=0.1
train_loss: 9@0=2 19@1=1
val_acc: 9@0=0.5 19@1=0.6`, nil},
		{"Ray Tune", "progress.csv", "score,timestamp,training_iteration,trial_id,date\n0.5,1800000000,1,7f_00001,2027-01-15_08-00-00\n0.6,1800000001,2,7f_00001,2027-01-15_08-00-01\n", "score: 1=0.5 2=0.6", nil},
		{"Stable-Baselines3", "progress.csv", "time/iterations,rollout/ep_rew_mean,time/total_timesteps,train/loss\n1,20.5,2048,\n2,31,4096,7\n", `
rollout/ep_rew_mean: 2048=20.5 4096=31
time/iterations: 2048=1 4096=2
train/loss: 4096=7`, nil},
		{"percentages", "a.csv", "epoch;top1\n1;71,5 %\n2;80%\n", "top1: 1@1=71.5 2@2=80", nil},
		{"quoted numbers", "a.jsonl", `{"epoch":1,"num_updates":"100","loss":"4","job":"1234","acc":"5%"}`, "acc: 100@1=5\nepoch: 100@1=1\nloss: 100@1=4", nil},
	} {
		t.Run(c.name, func(t *testing.T) { checkPlaced(t, c.file, c.text, c.want, c.renamed) })
	}
}

func TestRecordsOfOutput(t *testing.T) {
	for _, c := range []struct {
		name, text, want string
		renamed          map[string]string
	}{
		{"tags", "TRAIN | epoch 1 | dice 0.9\n(valid) epoch 1 dice=0.7\nepoch=1 dice=0.6 split=test\n", "test/dice: 1@1=0.6\ntrain/dice: 1@1=0.9\nvalid/dice: 1@1=0.7", map[string]string{"dice": "valid/dice"}},
		{"sections", "Epoch 4: Train Loss: 0.5, Acc: 91% - Val Loss: 0.75, Acc: 82%, lr: 0.01 (best acc: 85.0)\n", `
lr: 4@4=0.01
train/Acc: 4@4=91
train_Loss: 4@4=0.5
val/Acc: 4@4=82
val_Loss: 4@4=0.75`, map[string]string{"Acc": "val/Acc", "val_Loss": "val_Loss"}},
		{"labeled sections", "epoch 1 train: loss=1.5 acc=0.9 | val: loss=2.5 acc=0.8\n", "train/acc: 1@1=0.9\ntrain/loss: 1@1=1.5\nval/acc: 1@1=0.8\nval/loss: 1@1=2.5", nil},
		{"a repeated name", "epoch 1 train_loss=1.5 acc=0.9 val_loss=2.5 acc=0.8\nepoch 2 loss: 0.5 loss: 0.25\n", `
acc: 1@1=0.9
loss.1: 2@2=0.25
loss: 2@2=0.5
train_loss: 1@1=1.5
val/acc: 1@1=0.8
val_loss: 1@1=2.5`, nil},
		{"splits after the name", "Epoch 1 Loss(train): 0.5 Loss(val): 0.75\nAccuracy of the network on the 10000 test images: 54 %\n", "test/Accuracy: 1@1=54\ntrain_Loss: 1@1=0.5\nval_Loss: 1@1=0.75", nil},
		{"transfer learning tutorial", `Epoch 0/1
----------
train Loss: 0.6 Acc: 0.7
val Loss: 0.3 Acc: 0.9

Epoch 1/1
----------
train Loss: 0.4 Acc: 0.8
val Loss: 0.35 Acc: 0.85

Training complete in 1m 4s
Best val Acc: 0.900000
`, `
train/Acc: 0@0=0.7 1@1=0.8
train_Loss: 0@0=0.6 1@1=0.4
val/Acc: 0@0=0.9 1@1=0.85
val_Loss: 0@0=0.3 1@1=0.35`, nil},
		{"quickstart tutorial", "Epoch 1\n-----\nloss: 2.25  [  100/  400]\nTest Error: \n Accuracy: 45.5%, Avg loss: 2.125 \n\nEpoch 2\n-----\nloss: 1.5  [  100/  400]\n", `
loss: 0.25@1=2.25 1.25@2=1.5
test/Accuracy: 1@1=45.5
test/loss: 1@1=2.125`, nil},
		{"MNIST example", "Train Epoch: 1 [300/600 (50%)]\tLoss: 0.5\n\nTest set: Average loss: 0.25, Accuracy: 9800/10000 (98%)\n", `
test/Accuracy: 1@1=98
test/loss: 1@1=0.25
train/Loss: 0.5@1=0.5`, map[string]string{"Loss": "test/loss"}},
		{"ImageNet example", "Epoch: [0][1/2]\tLoss 2.5e+00 (2.6e+00)\tAcc@1  12.5 ( 11.5)\nTest: [1/4]\tLoss 1.0e-01 (1.0e-01)\tAcc@1  99.0 ( 99.0)\n *   Acc@1 40.5 Acc@5 70.5\n", `
Acc@1: 0.5@0=12.5
Loss: 0.5@0=2.5
test/Acc@1: 1@0=40.5
test/Acc@5: 1@0=70.5`, nil},
		{"torchvision", `Epoch: [0]  [ 5/10]  eta: 0:00:03  lr: 0.1  loss: 6.5 (6.75)  max mem: 2000
Epoch: [0] Total time: 0:00:06
Test:   [0/8]  eta: 0:00:01  loss: 0.5 (0.5)  acc1: 90.0 (90.0)
Test:  Total time: 0:00:01
Test:  Acc@1 12.5 Acc@5 30.5
Test: EMA Acc@1 10.5
`, "loss: 0.5@0=6.5\nlr: 0.5@0=0.1\ntest/Acc@1: 1@0=12.5\ntest/Acc@5: 1@0=30.5\ntest/ema_Acc@1: 1@0=10.5", nil},
		{"timm", "Train: 0 [   5/10 ( 50%)]  Loss: 2.5 (2.75)  LR: 1.000e-02\nTest: [   0/7]  Loss:   0.5 ( 0.5)  Acc@1:  90.0 ( 90.0)\nTest: [   7/7]  Loss:   3.5 ( 1.5)  Acc@1:  10.0 ( 55.5)\n", `
test/Acc@1: 1@0=55.5
test/Loss: 1@0=1.5
train/LR: 0.5@0=0.01
train/Loss: 0.5@0=2.5`, nil},
		{"mmengine", `01/15 08:00:00 - mmengine - INFO - Epoch(train)  [1][ 50/100]  eta: 0:01:00  loss: 2.5
01/15 08:00:09 - mmengine - INFO - Epoch(val)  [1][10/20]    eta: 0:00:01  time: 0.1
01/15 08:00:10 - mmengine - INFO - Epoch(val) [1][20/20]    accuracy/top1: 55.5
`, "train/loss: 0.5@1=2.5\nval/accuracy/top1: 1@1=55.5", nil},
		{"mmengine by iteration", "INFO - Iter(train) [ 500/9000]  loss: 2.5\nINFO - Iter(val) [250/250]  aAcc: 80.5  mIoU: 30.5\n", "train/loss: 500=2.5\nval/aAcc: 500=80.5\nval/mIoU: 500=30.5", nil},
		{"an untagged summary", "Epoch: [0/9] Iter:[5/10], Loss: 1.5\n=> saving checkpoint\nLoss: 0.75, MeanIoU:  0.5, Best_mIoU:  0.6\n", "Loss: 0.5@0=1.5\nMeanIoU: 1@0=0.5\nsummary/Loss: 1@0=0.75", nil},
		{"Keras evaluate", "Epoch 1/1\n40/40 - 1s - 20ms/step - loss: 0.5\n10/10 - 0s - 5ms/step - loss: 0.75\n", "loss: 1@1=0.5\nsummary/loss: 1@1=0.75", nil},
		{"fairseq", `08:00:00 | INFO | train_inner | {"epoch": 1, "loss": "9.5", "ppl": "724", "num_updates": "100"}
08:00:09 | INFO | valid | {"epoch": 1, "valid_loss": "8.5", "valid_num_updates": "120", "valid_best_loss": "8.5"}
08:00:19 | INFO | valid | epoch 002 | valid on 'valid' subset | loss 7.5 | num_updates 240
`, "loss: 100@1=9.5\nppl: 100@1=724\nvalid/loss: 240@2=7.5\nvalid_loss: 120@1=8.5", nil},
		{"Transformer-XL", `| epoch   1 step      200 |    200 batches | ms/batch 90.5 | loss  6.5 | ppl   665.1
| epoch   1 step      400 |    400 batches | ms/batch 90.5 | loss  5.5 | ppl   244.7
| Eval   1 at step      400 | time: 36.20s | valid loss  5.25
| epoch   2 step      600 |    100 batches | ms/batch 90.5 | loss  4.5 | ppl    90.0
| End of training | test loss  4.75 | test ppl   115.6
`, `
loss: 200@1=6.5 400@1=5.5 600@2=4.5
ppl: 200@1=665.1 400@1=244.7 600@2=90
test_loss: 600@2=4.75
test_ppl: 600@2=115.6
valid_loss: 400@1=5.25`, nil},
		{"word language model", "| epoch   1 |   200/  400 batches | loss  7.5\n| end of epoch   1 | time: 4.50s | valid loss  5.5\n", "loss: 0.5@1=7.5\nvalid_loss: 1@1=5.5", nil},
		{"steps below a heading", "Epoch 1\nstep 10 loss 4.5\nstep 20 loss 3.5\nval acc 0.5\nEpoch 2\nstep 10 loss 2.5\nval acc 0.75\n", "loss: 10@1=4.5 20@1=3.5 30@2=2.5\nval_acc: 20@1=0.5 30@2=0.75", nil},
		{"validation within an epoch", "[train] epoch 1 step 10/40 loss=1.5\n[val] epoch 1 step 10/40 loss=2.5\n", "train/loss: 0.25@1=1.5\nval/loss: 0.25@1=2.5", nil},
		{"a setting named steps", "warmup steps: 500, lr=0.1\nEpoch 1 loss=2.5\nEpoch 2 loss=1.5\n", "loss: 1@1=2.5 2@2=1.5\nlr: 500=0.1", nil},
		{"the best model is tested", "epoch 1 val_acc=0.5\nepoch 2 val_acc=0.25\nLoaded the best model. Test accuracy: 0.4\n", "test_accuracy: 2@2=0.4\nval_acc: 1@1=0.5 2@2=0.25", nil},
		{"evaluation only", "Namespace(val=True, iou=0.7, test_score_thr=0.05, val_loss_weight=0.5)\nTest accuracy: 0.93\n", "test_accuracy: 1=0.93", nil},
		{"a traceback", "Epoch 1\nTraceback (most recent call last):\n  File \"a.py\", line 3, in f\n    loss = 0.5 / n\nRuntimeError: CUDA error: 2\n", "", nil},
	} {
		t.Run(c.name, func(t *testing.T) { checkPlaced(t, outputFile, c.text, c.want, c.renamed) })
	}
}

// scalarEvents returns an event file with one event per "step tag value" line.
func scalarEvents(t *testing.T, lines ...string) string {
	t.Helper()
	var bodies [][]byte
	for _, line := range lines {
		var step int64
		var s eventtest.Scalar
		if _, err := fmt.Sscan(line, &step, &s.Tag, &s.Value); err != nil {
			t.Fatal(err)
		}
		bodies = append(bodies, eventtest.Event(1.8e9, step, s))
	}
	return string(eventtest.File(bodies...))
}

func TestEpochsOfEvents(t *testing.T) {
	for _, tag := range []string{"epoch", "train/epoch"} {
		file := scalarEvents(t, "9 val_acc 0.5", "9 "+tag+" 0", "15 weight_decay 0.25", "19 "+tag+" 1", "19 val_acc 0.75")
		want := tag + ": 9@0=0 19@1=1\nval_acc: 9@0=0.5 19@1=0.75\nweight_decay: 15=0.25"
		if got := placed(formats.NewReader("events.out.tfevents.1"), file, len(file)); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestNamesAcrossFiles(t *testing.T) {
	const events = "/events.out.tfevents.1.h"
	table := "epoch,train/box_loss,metrics/mAP50(B),val/box_loss\n1,1.23457,0.01235,2\n2,1,0.25,1.5\n"
	others := []string{"1 metrics/mAP50(B) 0.0123456", "1 val/box_loss 2", "2 metrics/mAP50(B) 0.25", "2 val/box_loss 1.5", "3 metrics/mAP50(B) 0.26"}
	yolo := scalarEvents(t, append([]string{"1 train/box_loss 1.234567", "2 train/box_loss 1"}, others...)...)
	const clean = "metrics/mAP50(B): 1=0.01235 2=0.25\ntrain/box_loss: 1=1.23457 2=1\nval/box_loss: 1=2 2=1.5\n"
	const state = `{"log_history": [{"step": 1, "loss": 4}, {"step": 2, "loss": 2.5}, {"step": 3, "loss": 2}]}`
	for _, c := range []struct {
		name    string
		files   map[string]string
		want    string
		renamed map[string]string
	}{
		{"Ultralytics", map[string]string{"runs/detect/train/results.csv": table, "runs/detect/train" + events: yolo}, clean, map[string]string{
			"train/metrics/mAP50(B)": "metrics/mAP50(B)", "train/val/box_loss": "val/box_loss", "1/train/box_loss": "train/box_loss", "results/train/box_loss": "train/box_loss",
		}},
		{"Ultralytics in train2", map[string]string{"runs/detect/train2/results.csv": table, "runs/detect/train2" + events: yolo}, clean, nil},
		{"Ultralytics with a loss per batch", map[string]string{
			"runs/detect/train/results.csv": table, "runs/detect/train" + events: scalarEvents(t, append([]string{"1 train/box_loss 3", "1 train/box_loss 2"}, others...)...),
		}, "events/train/box_loss: 1=3 1=2\n" + clean, nil},
		{"Ultralytics twice", map[string]string{"runs/train/results.csv": "epoch,metrics/mAP\n1,0.5\n", "runs/train2/results.csv": "epoch,metrics/mAP\n1,0.75\n"},
			"metrics/mAP: 1=0.5\ntrain2/metrics/mAP: 1=0.75\n", map[string]string{"train/metrics/mAP": "metrics/mAP"}},
		{"an experiment named test", map[string]string{"logs/test" + events: scalarEvents(t, "1 val_acc 0.5", "1 loss 2")}, "loss: 1=2\nval_acc: 1=0.5\n", nil},
		{"Keras before its first validation", map[string]string{"logs/train" + events: scalarEvents(t, "0 epoch_loss 2")}, "train/epoch_loss: 0=2\n", nil},
		{"a Trainer that repeated a step", map[string]string{
			"out/checkpoint-3/trainer_state.json": state, "metrics.jsonl": `{"step":1,"loss":4}` + "\n" + `{"step":2,"loss":3}` + "\n" + `{"step":2,"loss":2.5}` + "\n",
		}, "loss: 1=4 2=3 2=2.5\n", map[string]string{"trainer_state/loss": "loss"}},
		{"a Trainer that went beyond its checkpoint", map[string]string{
			"code/checkpoints/checkpoint-3/trainer_state.json": state, "code/checkpoints/checkpoint-3/predictions.csv": "step,score\n1,2\n",
			"code/checkpoints/runs/a" + events: scalarEvents(t, "1 train/loss 4", "2 train/loss 2.5", "3 train/loss 2", "4 train/loss 1", "4 train/train_loss 2.25"),
		}, "loss: 1=4 2=2.5 3=2 4=1\ntrain/train_loss: 4=2.25\n", nil},
		{"a Trainer that has finished", map[string]string{
			"out/trainer_state.json": strings.Replace(state, "]", `, {"step": 3, "train_loss": 2.75}]`, 1),
			"out/runs/a" + events:    scalarEvents(t, "1 train/loss 4", "2 train/loss 2.5", "3 train/loss 2", "3 train/train_loss 2.75"),
		}, "loss: 1=4 2=2.5 3=2\ntrain_loss: 3=2.75\n", map[string]string{"train/train_loss": "train_loss"}},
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
			checkRenamed(t, c.want, c.renamed)
		})
	}
}

func FuzzPrinted(f *testing.F) {
	f.Add("Epoch 1/2\ntrain Loss: 1.0 Acc: 5/10 (50%)\nTest: [1/2] loss 0.5 (0.4)\n", 3)
	f.Add("| epoch 1 step 2 | Loss(val): nan | best acc=0.5\r{'epoch': 1.5, 'loss': '3'}", 7)
	f.Add("Epoch [1/2][3/4] G loss: 1,250.5 (best 0.5 at epoch 1)\nEvaluating\n[a] Top 5 acc (%) is 9.5dB\n", 3)
	f.Add("Class  Box(P  mAP50): 9%\n all 1 0.5\n| epoch | loss |\n| 1 | 2 |\nx: AP,AP50,AR\nx: 1,2,3\n", 3)
	f.Add("Task: segm\n(AP) @[ IoU=0.5 | area=all | maxDets=1 ] = 0.5\nTest: [1/4] EPE 1 (2)\nAUC at step 1: 0.5", 3)
	f.Fuzz(func(t *testing.T, text string, piece int) {
		if piece < 1 || len(text) > 8<<10 {
			return
		}
		if diff := cmp.Diff(placed(printed.NewReader(printed.Options{}), text, len(text)+1), placed(printed.NewReader(printed.Options{}), text, piece)); diff != "" {
			t.Fatalf("in pieces of %d\n%s", piece, diff)
		}
	})
}
