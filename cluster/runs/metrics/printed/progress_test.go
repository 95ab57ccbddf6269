package printed

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestProgress(t *testing.T) {
	for _, c := range []struct {
		tail   string
		epochs int
		want   Progress
		none   bool
	}{
		{tail: "\rEpoch [1/2]:  20%|██        | 1/5 [00:00<00:00,  4.27it/s, loss=0.8174]", want: Progress{Epoch: 1, Epochs: 2, Fraction: 0.1}},
		{tail: "x\rEpoch [2/2]: 100%|████| 5/5 [00:00<00:00]\n", want: Progress{Epoch: 2, Epochs: 2, Fraction: 1}},
		{tail: "\rEpoch 1 Training: 100%|██████████| 5/5 [00:00<00:00,  8.69it/s]", epochs: 4, want: Progress{Epoch: 1, Epochs: 4, Fraction: 0.25}},
		{tail: "\rEpoch 3 Training:  40%|████  | 2/5 [00:00<00:00]", want: Progress{Epoch: 3}},
		{tail: "Starting epoch 3/10...\n", want: Progress{Epoch: 3, Epochs: 10, Fraction: 0.2}},
		{tail: "Epoch 0/1 - Validation Metrics: accuracy: 0.6944\n", want: Progress{Epoch: 1, Epochs: 1, Fraction: 0}},
		{tail: "Epoch 0/24\n----------\n", want: Progress{Epoch: 1, Epochs: 24}},
		{tail: "Epoch: 7/8 loss 0.1\nSaved checkpoint\n\n", want: Progress{Epoch: 7, Epochs: 8, Fraction: 0.75}},
		{tail: "Epoch 5 Validation Metrics: {'accuracy': 0.6}\n", epochs: 10, want: Progress{Epoch: 5, Epochs: 10, Fraction: 0.4}},
		{tail: " 30%|███       | 3/10 [00:01<00:02]", want: Progress{Fraction: 0.3}},
		{tail: "Epoch [9/2]", none: true},
		{tail: "loss 0.5\n", none: true},
		{tail: "Namespace(gpu=0, epoch=10, lr=0.1)\nEpoch 2: loss 0.5\n", want: Progress{Epoch: 2}},
		{tail: "", none: true},

		// tqdm over epochs
		{tail: "Epoch:  30%|███       | 3/10 [00:04<00:09,  1.3s/it]", want: Progress{Epoch: 4, Epochs: 10, Fraction: 0.3}},
		{tail: "Epoch:  30%|███       | 3/10 [00:04<00:09,  1.3s/it]", epochs: 10, want: Progress{Epoch: 4, Epochs: 10, Fraction: 0.3}},
		{tail: "Training epochs: 100%|██████████| 10/10 [00:12<00:00,  1.3s/it]\n", want: Progress{Epoch: 10, Epochs: 10, Fraction: 1}},
		{tail: " 30%|███       | 3/10 [00:01<00:02]", epochs: 10, want: Progress{Epoch: 4, Epochs: 10, Fraction: 0.3}},
		// Lightning, which counts from 0
		{tail: "\rEpoch 9: 100%|██████████| 5/5 [00:00<00:00, 38.2it/s, v_num=0]", epochs: 10, want: Progress{Epoch: 10, Epochs: 10, Fraction: 1}},
		{tail: "\rEpoch 0:  40%|████      | 2/5 [00:00<00:00, 38.2it/s, v_num=0]", epochs: 10, want: Progress{Epoch: 1, Epochs: 10, Fraction: 0.04}},
		{tail: "Epoch 4/9 ━━━━━━━━━━━━━━━━ 2/5 0:00:01 • 0:00:02 51.2it/s v_num: 0", epochs: 10, want: Progress{Epoch: 5, Epochs: 10, Fraction: 0.44}},
		{tail: "Epoch 1/39  ━━━━━━━━━━━━━━━━ 5/5 0:00:01 • 0:00:00 51.2it/s\n", want: Progress{Epoch: 2, Epochs: 40, Fraction: 0.05}},
		{tail: "Epoch 5/10\nLoading checkpoint: out/checkpoint-epoch1.pth\n", want: Progress{Epoch: 5, Epochs: 10, Fraction: 0.4}},
		{tail: "cvlab: Lightning is training for up to 10 epochs\n\rEpoch 0:  40%|████      | 2/5 [00:00<00:00]", want: Progress{Epoch: 1, Epochs: 10, Fraction: 0.04}},
		// timm, whose schedule may be longer than the config says, and Swin
		{tail: "Scheduled epochs: 20 (epochs + cooldown_epochs).\nTrain: 3 [  50/100 ( 51%)]  Loss: 2.1 (2.2)\n", epochs: 10, want: Progress{Epoch: 4, Epochs: 20, Fraction: 0.175}},
		{tail: "Scheduled epochs: 2.\nTrain: 0 [   0/100 (  1%)]  Loss: 2.1\nTest: [   7/7]  Loss: 2.0\nTrain: 1 [  50/100 ( 51%)]\n", want: Progress{Epoch: 2, Epochs: 2, Fraction: 0.75}},
		{tail: "INFO Train: [0/300][0/1251]\nINFO Train: [2/300][0/1251]\teta 0:10:00\n", want: Progress{Epoch: 3, Epochs: 300, Fraction: 2.0 / 300}},
		{tail: "Start training for 300 epochs\n", none: true},
		// Ultralytics
		{tail: "      Epoch    GPU_mem   box_loss\n       3/10      2.63G      1.234      2.345         16        640:  40%|████      | 50/125 [00:10<00:15,  4.9it/s]", want: Progress{Epoch: 3, Epochs: 10, Fraction: 0.24}},
		{tail: "       3/10      2.63G      1.234      2.345         16        640: 40% ━━━━╸─────── 50/125 4.9it/s 10.1s<15.2s", want: Progress{Epoch: 3, Epochs: 10, Fraction: 0.24}},
		{tail: "       3/10      2.63G      1.2   640: 100%|██| 125/125 [00:10<00:15]\n   Class     Images  Instances      Box(P          R): 50%|█| 2/4 [00:00<00:00]", want: Progress{Epoch: 3, Epochs: 10, Fraction: 0.3}},
		// PyTorch's examples
		{tail: "Epoch: [3][  50/5000]\tTime  0.3 ( 0.4)\tLoss 2.1e+00 (2.3e+00)\n", epochs: 10, want: Progress{Epoch: 4, Epochs: 10, Fraction: 0.301}},
		{tail: "Train Epoch: 3 [600/60000 (1%)]\tLoss: 0.3\n", epochs: 10, want: Progress{Epoch: 3, Epochs: 10, Fraction: 0.201}},
		{tail: "Epoch [2/5], Step [100/600], Loss: 0.25\n", want: Progress{Epoch: 2, Epochs: 5, Fraction: (1 + 1.0/6) / 5}},
		// mmengine
		{tail: "12/20 10:00:00 - mmengine - INFO - Epoch(train)  [3][ 50/125]  lr: 1.0e-02  eta: 0:10:00\n", epochs: 10, want: Progress{Epoch: 3, Epochs: 10, Fraction: 0.24}},
		{tail: "mmengine - INFO - Epoch(val)  [3][ 10/50]  eta: 0:00:01\n", epochs: 10, want: Progress{Epoch: 3, Epochs: 10, Fraction: 0.3}},
		{tail: "mmengine - INFO - Iter(train) [  450/90000]  lr: 1.0e-02\n", want: Progress{Fraction: 0.005}},
		// Keras
		{tail: "Epoch 3/10\n" + strings.Repeat("\r 50/125 [===>..........] - ETA: 3s - loss: 0.41", 400), want: Progress{Epoch: 3, Epochs: 10, Fraction: 0.24}},
		{tail: "Epoch 3/10\n\r\x1b[1m 50/125\x1b[0m \x1b[32m━━━━\x1b[0m\x1b[37m━━━━━━\x1b[0m \x1b[1m3s\x1b[0m 20ms/step - loss: 0.41", want: Progress{Epoch: 3, Epochs: 10, Fraction: 0.24}},
		// Hugging Face
		{tail: "{'loss': 0.5, 'learning_rate': 5e-05, 'epoch': 1.5}\n 50%|█████     | 240/300 [00:10<00:10, 15it/s]", epochs: 3, want: Progress{Epoch: 2, Epochs: 3, Fraction: 0.5}},
		{tail: "{'train_runtime': 12.5, 'train_loss': 0.5, 'epoch': 3.0}\n", epochs: 3, want: Progress{Epoch: 3, Epochs: 3, Fraction: 1}},
		// Unrelated output
		{tail: "cvlab: Held back: epoch=4-step=500.ckpt\n", epochs: 10, none: true},
		{tail: "100%|██████████| 170498071/170498071 [00:02<00:00, 63213123.12it/s]\n", none: true},
		{tail: "Map:  50%|█████     | 5000/10000 [00:02<00:00, 2000 examples/s]", none: true},
		{tail: "Namespace(batch=32, epoch=100, lr=0.1)\n", epochs: 100, none: true},
		{tail: "saved to runs/12/20\n", none: true},
	} {
		var tracker Tracker
		tracker.Read([]byte(c.tail), true, c.epochs)
		got, ok := tracker.Now()
		differs := got.Epoch != c.want.Epoch || got.Epochs != c.want.Epochs || math.Abs(got.Fraction-c.want.Fraction) > 1e-9
		if ok == c.none || (ok && differs) {
			t.Errorf("%q of %d: %+v, %t; want %+v", c.tail[:min(len(c.tail), 100)], c.epochs, got, ok, c.want)
		}
	}
}

// A run's output is fed in chunks of any size. The fraction never decreases and matches the
// completed work.
func TestProgressOfWholeRuns(t *testing.T) {
	const epochs, steps = 5, 20
	for name, line := range map[string]func(epoch, step int) string{
		"cvlab-kit": func(e, s int) string {
			return fmt.Sprintf("\rEpoch [%d/%d]: %d%%|██| %d/%d [00:00<00:00]", e+1, epochs, 100*s/steps, s, steps)
		},
		"Lightning": func(e, s int) string {
			return fmt.Sprintf("\rEpoch %d: %d%%|██| %d/%d [00:00<00:00, v_num=0]", e, 100*s/steps, s, steps)
		},
		"tqdm from 1": func(e, s int) string {
			return fmt.Sprintf("\rEpoch %d: %d%%|██| %d/%d [00:00<00:00]", e+1, 100*s/steps, s, steps)
		},
		"Keras": func(e, s int) string {
			if s == 0 {
				return fmt.Sprintf("\nEpoch %d/%d\n", e+1, epochs)
			}
			return fmt.Sprintf("\r%d/%d [==>...] - ETA: 3s - loss: 0.5", s, steps)
		},
		"ImageNet": func(e, s int) string { return fmt.Sprintf("Epoch: [%d][ %d/%d]\tLoss 0.5\n", e, s, steps) },
		"with validation": func(e, s int) string {
			if s == steps {
				return fmt.Sprintf("\rEpoch [%d/%d]: 100%%|██| %d/%d [00:00]\nEpoch %d Validation: 0.5\n", e+1, epochs, s, steps, e+1)
			}
			return fmt.Sprintf("\rEpoch [%d/%d]: %d%%|██| %d/%d [00:00<00:00]", e+1, epochs, 100*s/steps, s, steps)
		},
	} {
		for _, piece := range []int{1, 13, 1000} {
			var tr Tracker
			before := 0.0
			for i := range epochs * (steps + 1) {
				e := i / (steps + 1)
				s := i % (steps + 1)
				for text := []byte(line(e, s)); len(text) > 0; text = text[min(piece, len(text)):] {
					tr.Read(text[:min(piece, len(text))], false, epochs)
				}
				p, ok := tr.Now()
				if want := (float64(e) + float64(s)/steps) / epochs; !ok || p.Fraction < before || math.Abs(p.Fraction-want) > 1e-9 || p.Epoch != e+1 || p.Epochs != epochs {
					t.Fatalf("%s in pieces of %d, epoch %d, step %d: %+v, %t; want %v after %v", name, piece, e+1, s, p, ok, want, before)
				}
				before = p.Fraction
			}
		}
	}
}

// Bars that restart in each epoch yield no overall progress if the number of epochs is unknown.
func TestBarsWithoutEpochs(t *testing.T) {
	var tr Tracker
	for e := range 3 {
		for s := range 5 {
			tr.Read(fmt.Appendf(nil, "\r%d%%|██| %d/4 [00:00<00:00]", 25*s, s), false, 0)
		}
		if p, ok := tr.Now(); ok != (e == 0) {
			t.Errorf("epoch %d: %+v, %t", e+1, p, ok)
		}
	}
}

func FuzzProgress(f *testing.F) {
	f.Add([]byte("Epoch 3/10\n 50/125 [===>...] - loss: 0.41"), 3, 0)
	f.Add([]byte("\rEpoch 9: 100%|██| 5/5 [00:00, v_num=0]"), 7, 10)
	f.Fuzz(func(t *testing.T, text []byte, piece, epochs int) {
		if piece < 1 || len(text) > 1<<12 || epochs < 0 {
			return
		}
		var tr Tracker
		before := 0.0
		for len(text) > 0 {
			n := min(piece, len(text))
			tr.Read(text[:n], false, epochs)
			text = text[n:]
			p, ok := tr.Now()
			isOutOfRange := p.Fraction < 0 || p.Fraction > 1 || p.Epoch < 0 || p.Epochs < 0
			isInconsistent := p.Epochs > 0 && (p.Epoch > p.Epochs || p.Fraction < before)
			if ok && (isOutOfRange || isInconsistent) {
				t.Fatalf("%+v after %v", p, before)
			}
			if before = 0; ok && p.Epochs > 0 {
				before = p.Fraction
			}
		}
	})
}

func TestLineWithoutAnEndIsBounded(t *testing.T) {
	long := newPrintedReader()
	for range 1000 {
		long.Feed([]byte(strings.Repeat("x", 1000)), nil)
	}
	if cap(long.rest) > 2*maxRest {
		t.Errorf("holds %d bytes of a line without an end", cap(long.rest))
	}
}
