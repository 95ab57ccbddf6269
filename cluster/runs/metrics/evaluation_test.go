package metrics

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// each joins the lines that format yields for 0 to n-1.
func each(n int, format string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.NewReplacer("{i}", fmt.Sprint(i), "{name}", fmt.Sprintf("x%c%c", 'k'+i%13, 'z'-i/13%10)).Replace(format))
	}
	return b.String()
}

func TestPrintedNamesAndNumbers(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"several words", "epoch 2 G loss: 0.5 D loss: 0.25 Loss x: 2.5 error rate: 0.1 Top 5 acc: 0.9\n",
			"D_loss: 2@2=0.25\nG_loss: 2@2=0.5\nLoss_x: 2@2=2.5\nTop5_acc: 2@2=0.9\nerror_rate: 2@2=0.1"},
		{"sentences", "Epoch 1, mean loss so far is 0.5\nEpoch 1: the val F1 was 80.5%\nDice on the test split: 0.75\n",
			"loss: 1@1=0.5\ntest/Dice: 1@1=0.75\nval_F1: 1@1=80.5"},
		{"units and remarks", "epoch 1 PSNR: 28.5dB Acc (%): 70.5 mAP50(M): 0.5\nKID (step 1, on val data): 0.25\n",
			"Acc: 1@1=70.5\nPSNR: 1@1=28.5\nmAP50(M): 1@1=0.5\nval/KID: 1@1=0.25"},
		{"thousands", "[iter: 9,000] loss: 1,250.5\n[iter: 10,000] loss: 950.5\nValidation psnr: 28.5\n",
			"loss: 9000=1250.5 1e+04=950.5\nvalidation_psnr: 1e+04=28.5"},
		{"a line of best values", "Epoch 1/2\nTest Overall Acc: 0.5, Class Acc: 0.25\nBest Overall Acc: 0.9, Class Acc: 0.8\n",
			"test/Class_Acc: 1@1=0.25\ntest_Overall_Acc: 1@1=0.5"},
		{"best values after the others", "epoch 3 acc 0.5 f1 0.25 | best acc 0.9 f1 0.8 | lr 0.1\n", "acc: 3@3=0.5\nf1: 3@3=0.25\nlr: 3@3=0.1"},
		{"the position of the best", "Epoch 7\nSSIM: 0.5 (best 0.75 at epoch 2)\nAccuracy-Highest: 0.9\n", "SSIM: 7@7=0.5"},
		{"classes", "Epoch 1\nVal: class [train] IoU: 90.5\nClass 2 IoU: 80.5\nclass wall weight: 0.1, IoU: 0.5\nIoU: 70.5 60.5 50.5\nVal: mean IoU: 30.5\n", "val/mean_IoU: 1@1=30.5"},
		{"test sets", "Epoch 1\n[day] PSNR: 30.5\n[night][10]PSNR: 20.5\nfog: PSNR 10.5\n", "day/PSNR: 1@1=30.5\nfog/PSNR: 1@1=10.5\nnight/PSNR: 1@1=20.5"},
		{"a logger is no test set", "[runner] Epoch 1\n[runner] PSNR: 30.5\n", "PSNR: 1@1=30.5"},
		{"one name repeatedly", "Epoch 1\nAP 0.5\nAP 0.5\nAP 0.25\nEpoch 2\nAP 0.75\n", "AP.1: 1@1=0.25\nAP: 1@1=0.5 2@2=0.75"},
		{"a summary with more digits", "Epoch 1\nTest: [4/4] Acc@1 50.00 (33.33) Acc@5 9.50 (0.78)\n * Acc@1 33.333 Acc@5 0.781\n",
			"test/Acc@1: 1@1=33.33\ntest/Acc@5: 1@1=0.78"},
		{"a summary with fewer digits", "Epoch 1\nTest: [4/4] Acc@1 50.000 (66.667)\n * Acc@1 66.7\n", "test/Acc@1: 1@1=66.667"},
		{"a summary of other data", "Epoch 1\nTest: [4/4] Acc@1 50.00 (33.33)\n * Acc@1 33.341\n", "test/Acc@1.1: 1@1=33.341\ntest/Acc@1: 1@1=33.33"},
		{"close scores of two test sets", "Epoch 1\nAP 0.85\nAP 0.8533\n", "AP.1: 1@1=0.8533\nAP: 1@1=0.85"},
		{"an evaluation of several lines", "Epoch 1\nval loss 0.5\nmIoU 0.25\nEpoch 2\nacc 0.75\n", "acc: 2@2=0.75\nval/mIoU: 1@1=0.25\nval_loss: 1@1=0.5"},
		{"steps below a heading with a value", each(2, "Epoch: {i}, LR: 0.1\nIters: 0, loss: 2.5\nIters: 50, loss: 1.5\nEval acc: 0.{i}5\n"),
			"LR: 0@0=0.1 1@1=0.1\neval_acc: 50@0=0.05 150@1=0.15\nloss: 0@0=2.5 50@0=1.5 100@1=2.5 150@1=1.5"},
		{"two bracketed counters", "[0/4][1/2] Loss_D: 1.5\n[1/4][1/2] Loss_D: 0.5\n", "Loss_D: 0.5@0=1.5 1.5@1=0.5"},
		{"an evaluation without training", "Test: [0/4] Acc@1: 90.5 (90.5)\n * Acc@1 50.500 (49.500)\n", "test/Acc@1: 1=50.5"},
		{"a closing report", "Epoch 3\n[\n" + each(2, " {\n  \"epoch\": {i},\n  \"val\": {\n   \"top1\": 5{i}.5\n  }\n },\n"), "val/top1: 0@0=50.5 1@1=51.5"},
		{"a leading counter", "[50/900] Train loss: 1.5, Valid loss: 2.5\nWord accuracy : 16.5\n", "train_loss: 50=1.5\nvalid/Word_accuracy: 50=16.5\nvalid_loss: 50=2.5"},
		{"steps of an evaluation", "Epoch 1/2\nstep 90/90 - acc: 0.5\nEval begin\nstep 4/8 - acc: 1.0\nstep 8/8 - acc: 0.25\n", "acc: 90@1=0.5\neval/acc: 90@1=0.25"},
		{"a heading before any position", "Evaluating...\n{\"fid10k\": 60.5}\nloss 0.5 acc 0.5\n", "eval/fid10k: 1=60.5"},
		{"samples", "Epoch 1\nSample: 7, val mIoU: 0.9\n[a.py:12] Test: [1/4] EPE 0.5\nTop1 90.0 (80.5)\n * EPE 1.5\nAccuracy on Val-Set: 11.5%\n", "test/EPE: 1@1=1.5\nval/Accuracy: 1@1=11.5"},
		{"a position before the number", "[Eval] AUC at epoch 10: 0.75\n", "eval/AUC: 10@10=0.75"},
		{"a shorter bar after the training's", "Epoch: 0\n [=====>] Acc: 90.5% (905/1000) 40/40 \n [=====>] Step: 34ms | Acc: 70.5% (141/200) 8/8 \n", "Acc: 1@0=90.5\nsummary/Acc: 1@0=70.5"},
		{"batches in parentheses", "Epoch[1](1/4): Loss: 0.5\nAvg. PSNR: 13.5 dB\n", "Avg_PSNR: 1@1=13.5\nLoss: 0.25@1=0.5"},
		{"constants", "Epoch 1\nTesting\nSet HYDRA_FULL_ERROR=1 for a trace\nMIN_SCORE_TEST: 0.5\n", ""},
		{"COCO's summary", `Epoch 4
IoU metric: bbox
 Average Precision  (AP) @[ IoU=0.50:0.95 | area=   all | maxDets=100 ] = 0.250
 Average Precision  (AP) @[ IoU=0.75      | area=   all | maxDets=100 ] = 0.125
 Average Precision  (AP) @[ IoU=0.50:0.95 | area= small | maxDets=100 ] = -1.000
 Average Recall     (AR) @[ IoU=0.50:0.95 | area=   all | maxDets= 10 ] = 0.500
IoU metric: segm
 Average Precision  (AP) @[ IoU=0.50:0.95 | area= large | maxDets=100 ] = 0.750
`, "val/AP75: 4@4=0.125\nval/AP: 4@4=0.25\nval/AR10: 4@4=0.5\nval/segm_AP_large: 4@4=0.75"},
		{"YOLO's tables", `  Epoch  GPU_mem  box_loss  cls_loss  Size
    2/9     1.5G       1.5       2.5   640: 100%|####| 4/4 [00:01<00:00, 3it/s]
  Class  Images  Box(P  mAP50-95)  Mask(P  mAP50-95): 100% ━━━━ 1/1 1.5it/s 0.5s
    all       8      1       0.25     0.5      0.125
  sheep       8    0.9        0.9     0.9        0.9
`, `
box_loss: 2@2=1.5
cls_loss: 2@2=2.5
val/Mask_mAP50-95: 2@2=0.125
val/Mask_precision: 2@2=0.5
val/mAP50-95: 2@2=0.25
val/precision: 2@2=1`},
		{"a table of epochs", "epoch  train_loss  error  time\n-----  ----------  -----  ----\n0  1.5  0.5  00:09\n1  0.5  0.25  00:09\n",
			"error: 0@0=0.5 1@1=0.25\ntrain_loss: 0@0=1.5 1@1=0.5"},
		{"a framed table", "step 5 loss 1.5\n| Class | IoU | Acc |\n| sky | 9.5 | 9.5 |\n+---+\n| mIoU | mAcc |\n+---+\n| 2.5 | 3.5 |\n", "loss: 5=1.5\nmAcc: 5=3.5\nmIoU: 5=2.5"},
		{"detectron2", "iter: 9 loss: 1.5\nEvaluation results for segm:\n| AP | AP50 |\n|:--:|:--:|\n| 1.2 | 2.3 |\nlog: Task: segm\nlog: AP,AP50,AP75\nlog: 1.23,2.34,0.5\n",
			"eval/segm_AP50: 9=2.34\neval/segm_AP75: 9=0.5\neval/segm_AP: 9=1.23\nloss: 9=1.5"},
	} {
		t.Run(c.name, func(t *testing.T) { checkPlaced(t, outputFile, c.text, c.want, nil) })
	}
}

func TestGoalOfPrintedOutput(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"after many losses", "step 1" + each(70, " loss_aux_{i}: 0.5") + "\nval AP: 0.5\n", "val_AP"},
		{"after many classes", "Epoch 1\n" + each(120, "{name} IoU: 0.5\n") + "mean IoU: 0.5\n", "mean_IoU"},
		{"only classes", "Epoch 1 loss 0.5\n" + each(8, "[{name}] IoU: 0.5\n"), "loss"},
		{"only images", "Epoch 1 loss 0.5\n" + each(8, "{i}.png PSNR: 3{i}.5\n"), "loss"},
		{"images and their mean", "Epoch 1 loss 0.5\n" + each(8, "{i}.png PSNR: 3{i}.5\n") + "Average PSNR: 33.5\n", "Average_PSNR"},
		{"a summary after batches", "Epoch: [0][1/2] Acc 0.9\n * Acc 0.5\n", "summary/Acc"},
	} {
		series := map[string]bool{}
		printed.NewReader(printed.Options{}).Feed([]byte(c.text), func(key string, _ formats.Point) { series[key] = true })
		if got, _ := metricname.GuessMain(slices.Collect(maps.Keys(series))); got != c.want {
			t.Errorf("%s: the goal is %q, want %q", c.name, got, c.want)
		}
	}
}

func TestTextTableWithoutAStep(t *testing.T) {
	for text, want := range map[string]string{
		"Learning Rate\tTrain Loss\tValid Acc.\t\n0.1\t1.5\t40.5\t\n0.1\t0.5\t71.5\t\n": "Learning Rate: 1=0.1 2=0.1\nTrain Loss: 1=1.5 2=0.5\nValid Acc.: 1=40.5 2=71.5\n",
		"iou\tscore\n0.5\t0.9\n0.6\t0.8\n":                                              "",
	} {
		p := newPlace(t)
		p.write("log.txt", text)
		if p.end(); p.brief() != want {
			t.Errorf("%q: got\n%s", text, p.brief())
		}
	}
}

// A full bar before the first epoch counted something else, such as the dataset's files.
func TestProgressAfterADataBar(t *testing.T) {
	var tracker printed.Tracker
	tracker.Read([]byte("100%|####| 50/50 [00:01<00:00, 50it/s]\nEpoch 1/2:  50%|##  | 4/8 [00:01<00:01]"), false, 0)
	if got, _ := tracker.Now(); got != (printed.Progress{Epoch: 1, Epochs: 2, Fraction: 0.25}) {
		t.Errorf("progress is %+v", got)
	}
}

// BenchmarkPrinted reads an output in which every line has values.
func BenchmarkPrinted(b *testing.B) {
	text := []byte(each(100, "Epoch {i}/100\n"+strings.Repeat(
		"2026-01-15 08:00:00,123 INFO Epoch: [{i}][50/500] lr: 0.001 loss: 0.5 (0.75) box loss: 0.25 acc: 71.5 time: 0.31\n", 50)+
		"Validation: loss 0.5 mean IoU 0.25\n"))
	b.SetBytes(int64(len(text)))
	for b.Loop() {
		printed.NewReader(printed.Options{}).Feed(text, func(string, formats.Point) {})
	}
}
