package metrics

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
)

// A run that writes no metrics file gets curves from the values that it prints with its epochs.
func TestPrintedMetrics(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"a file in a note of cvlab", "cvlab: kept a copy of /x/step=90-val_acc=0.91-v1.ckpt, (--attempt 2)\nstep 100 loss=0.5\n", "loss: 100=0.5\n"},
		{"Keras by hand", "Epoch 1/3 - loss: 0.5 - acc: 0.25\nEpoch 2/3 - loss: 0.25 - acc: 0.5\n", "acc: 1=0.25 2=0.5\nloss: 1=0.5 2=0.25\n"},
		{"signs of equality", "epoch 5 loss=0.3 val_acc=0.8\nsaved, size=100\nepoch 6 loss=nan val_acc=0.1, 12.5s\n", "loss: 5=0.3 6=NaN diverged at 6\nval_acc: 5=0.8 6=0.1\n"},
		{"only words", "epoch 1/100 loss 0.0035 lr 1e-3\nepoch 2/100 loss 0.0025 lr 1e-3\n", "loss: 1=0.0035 2=0.0025\nlr: 1=0.001 2=0.001\n"},
		{"Keras", "Epoch 1/2\n\r1/4 [=>..] - ETA: 3s - loss: 0.9\r4/4 [====] - 1s 20ms/step - loss: 0.5 - val_loss: 0.75\nEpoch 2/2\n4/4 - 1s - loss: 0.25 - val_loss: 0.5\n", "loss: 1=0.5 2=0.25\nval_loss: 1=0.75 2=0.5\n"},
		{"a bar", "\rEpoch [1/2]:  50%|██| 1/2 [00:01<00:01, 1.3it/s, loss=0.9]\rEpoch [1/2]: 100%|██| 2/2 [00:02<00:00, 1.3it/s, loss=0.5]\nEpoch 1 Validation Metrics: {'accuracy': 0.75}\n", "loss: 1=0.5\nvalidation/accuracy: 1=0.75\n"},
		{"steps within epochs", "Epoch [1/2], Step [1/2], Loss: 0.5\nEpoch [1/2], Step [2/2], Loss: 0.4\nEpoch [2/2], Step [1/2], Loss: 0.3\n", "Loss: 0.5=0.5 1=0.4 1.5=0.3\n"},
		{"steps alone", "step 250: train loss 2.5, val loss 2.25\niter 260: loss 2.125, time 120.11ms\n", "loss: 260=2.125\ntrain_loss: 250=2.5\nval_loss: 250=2.25\n"},
		{"PyTorch's ImageNet example", "Epoch: [0][ 50/100]\tTime  0.3 ( 0.4)\tLoss 2.5e+00 (2.6e+00)\tAcc@1  12.5 ( 11.5)\n", "Acc@1: 0.5=12.5\nLoss: 0.5=2.5\n"},
		{"Hugging Face", "{'loss': 0.5, 'learning_rate': 5e-05, 'epoch': 1.5}\n", "learning_rate: 1.5=5e-05\nloss: 1.5=0.5\n"},
		{"values below a heading", "Epoch [1/3] ━━━━━━ 100%\n  train_loss: 2.305\n  val_acc: 0.112\n\n\rEpoch [2/3] ━━━╺━━ 50%\rEpoch [2/3] ━━━━━━ 100%\r\n\ttrain_loss: 1.5\r\n\tval acc: 0.25\r\nsaved\n  size: 1.5\n", "train_loss: 1=2.305 2=1.5\nval_acc: 1=0.112 2=0.25\n"},
		{"the split as a suffix", "Epoch 1 | acc_train 0.75 | acc_val 0.5\n", "acc_train: 1=0.75\nacc_val: 1=0.5\n"},
		{"a bar named after its split", "Epoch 1/2\nTraining: 100%|██| 9/9 [00:01<00:00, 9it/s, loss=0.5]\nValidation: 100%|██| 2/2 [00:01<00:00, 2it/s]\n", "training/loss: 1=0.5\n"},
		{"a running maximum", "Epoch 1 acc=0.5\nMax accuracy: 75.00%\n", "acc: 1=0.5\n"},
		{"a range of thresholds", "Epoch 1 mAP@0.5:0.95: 0.25\nEpoch 2 mAP@0.5:0.95 0.5, mAP@0.5:0.95\n", "mAP@0.5: 2=0.95\nmAP@0.5:0.95: 1=0.25 2=0.5\n"},
		{"Korean lines below a heading", "에폭 1/2\r\n학습 손실: 0.5\r\n검증 손실: 0.75\r\n", "train_손실: 1=0.5\nval_손실: 1=0.75\n"},
		{"a traceback after a value", "epoch 1 acc=0.5Traceback (most recent call last):\n", "acc: 1=0.5\n"},
		{"a warning after a value", "epoch 1 acc=0.5/lib/optim.py:12: UserWarning: deprecated\n\nepoch 2 acc=0.75WARNING:root:slow\n", "acc: 1=0.5 2=0.75\n"},
		{"a log record after a value", "epoch 1 acc=502026-01-15 08:00:00 INFO val_acc=25\n\nepoch 2 acc=75.5E0115 08:00:01.1 7 api.py:9] failed\n", "acc: 1=50 2=75.5\nval_acc: 1=25\n"},
		{"a value in a traceback", "Traceback (most recent call last):\n  File \"t.py\", line 9, in f\nepoch 1 acc=0.5\n    loss = 0.25 * x\nNameError: x\n", "acc: 1=0.5\n"},
		{"a new bar over a value", "epoch 1 acc=0.5\r  0%|  | 0/3 [00:00<?, ?it/s]\nepoch 2 acc=0.75\r0it [00:00, ?it/s]\r3it [00:01, 3it/s]\n", "acc: 1=0.5 2=0.75\n"},
		{"a new bar before a value", "epoch 1 val_acc=0.5\n\r  0%|  | 0/3 [00:00<?, ?it/s]epoch 2 val_acc=0.75\n", "val_acc: 1=0.5 2=0.75\n"},
		{"a new bar before its first batch", "\r  0%|  | 0/2 [00:00<?, ?it/s]epoch 2 loss=0.75\n\r 50%|█ | 1/2 [00:01<00:01, 1it/s]epoch 2 loss=0.5\n", "loss: 1=0.75 1.5=0.5\n"},
		{"a new bar over an old one", "\rEpoch 1/2: 50%|█ | 1/2 [00:01<00:01, 1it/s, loss=0.9]\rEpoch 2/2: 0%|  | 0/2 [00:00<?, ?it/s]\rEpoch 2/2: 100%|██| 2/2 [00:02<00:00, 1it/s, loss=0.5]\n", "loss: 2=0.5\n"},
		{"no message after a value", "epoch 1 memory=1.5GiB, loss=2.5E3, TOP1ERROR=0.5 at 2026-01-15 08:00\n", "TOP1ERROR: 1=0.5\nloss: 1=2500\n"},
		{"an indented config", "train:\n  epoch: 10\n  lr: 0.1\n", ""},
		{"lines without an epoch", "loss: 0.5\nlistening on http://x:80\nlr=0.1\n", ""},
		{"settings", "10:00:00 epochs=10, batch=32, started 2026-12-20\nbest epoch 3, best loss: 0.1\n", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPlace(t)
			p.write(runs.Output, c.text)
			p.end()
			if diff := cmp.Diff(c.want, p.brief()); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
			// A metrics file takes precedence over printed values.
			p.write("a.csv", "step,f1\n1,0.5\n")
			p.end()
			if got := p.brief(); got != "f1: 1=0.5\n" {
				t.Errorf("beside a file: %s", got)
			}
			for _, piece := range []int{1, 7} {
				if diff := cmp.Diff(pointsOf(printed.NewReader(printed.Options{}), []byte(c.text), len(c.text)+1), pointsOf(printed.NewReader(printed.Options{}), []byte(c.text), piece)); diff != "" {
					t.Errorf("in pieces of %d\n%s", piece, diff)
				}
			}
		})
	}
}

// A bar that has only a percentage tells how far its epoch is.
func TestProgressOfAPercentBar(t *testing.T) {
	var tracker printed.Tracker
	tracker.Read([]byte("Epoch [1/4] ━━━━━━ 100%\n  train_loss: 2.305\nEpoch [2/4] ━━━╺━━ 50%"), false, 0)
	if got, ok := tracker.Now(); !ok || got != (printed.Progress{Epoch: 2, Epochs: 4, Fraction: 0.375}) {
		t.Errorf("progress is %+v, %v", got, ok)
	}
}

// An endless output delays neither the other runs' updates nor the report of its own end.
func TestLongOutputIsReadInSteps(t *testing.T) {
	p := newPlace(t)
	filler := strings.Repeat(strings.Repeat("y", 4095)+"\n", printedStep/4096)
	p.write(runs.Output, "epoch 1 loss=0.5\n"+filler+"epoch 2 loss=0.25\n"+filler+"epoch 3 loss=0.125")
	late, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := p.run.look(t.Context(), outputFile, time.Now(), false); err != nil || p.brief() != "loss: 1=0.5\n" {
		t.Errorf("while running: %s, %v", p.brief(), err)
	}
	if _, err := p.run.look(late, outputFile, time.Now(), true); err != nil || p.brief() != "loss: 1=0.5 2=0.25\n" {
		t.Errorf("after the deadline: %s, %v", p.brief(), err)
	}
	if p.end(); p.brief() != "loss: 1=0.5 2=0.25 3=0.125\n" {
		t.Errorf("finally: %s", p.brief())
	}
}
