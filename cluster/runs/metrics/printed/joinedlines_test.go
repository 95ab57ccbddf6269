package printed

import (
	"bytes"
	"strings"
	"testing"
)

func TestSplitJoined(t *testing.T) {
	for _, want := range []string{
		"Epoch: [4][ 9/10]\tLoss 1.3e+00 ( 98.61)\nEpoch: [4][ 9/10]\tLoss 9.1e-01 (100.00)",
		"step 5 loss 0.5\nstep 5 loss 0.6\nstep 5 loss -0.1",
		"[rank 0] epoch 2 loss 0.5\n[rank 1] epoch 2 loss 0.6",
		"Test: [1/7] Loss 1.3\nTest: [1/7] Loss 0.9",
		" * Acc@1 69.0 Acc@5 98.0\n * Acc@1 69.0 Acc@5 98.0",
		" PSNR 30.1 SSIM 0.9 PSNR 28.2 SSIM 0.8",
		"loss 0.5 loss 0.3",
		"epoch loss 0.5 epoch loss 0.3",
		"epoch=3 acc=0.5 best_epoch=2 acc=0.6",
		"Epoch 3 acc 0.5 (best: Epoch 2 acc 0.6)",
		"",
	} {
		got := strings.ReplaceAll(want, "\n", "")
		if parts := splitJoined([]byte(got)); parts != nil {
			got = string(bytes.Join(parts, []byte("\n")))
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
