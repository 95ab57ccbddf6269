//go:build full

package nodetest_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

// trainingLog returns output in the styles of tqdm, Transformers and MMDetection.
func trainingLog(size int) []byte {
	r := rand.New(rand.NewPCG(1, 0))
	var b bytes.Buffer
	for step := 0; b.Len() < size; step++ {
		loss := 3 * r.Float64()
		done := step % 1000
		fmt.Fprintf(&b, "\rEpoch %d: %3d%%|%s%s| %d/1000 [01:%02d<02:%02d, %.2fit/s, loss=%.3f]",
			step/1000, done/10, strings.Repeat("█", done/100), strings.Repeat(" ", 10-done/100), done, step%60, r.IntN(60), 9*r.Float64(), loss)
		switch step % 4 {
		case 0:
			fmt.Fprintf(&b, "\nstep %d | loss %.4f | lr %.2e | tokens: %d | %.1f tokens/s\n", step, loss, r.Float64()/1e3, step*4096, 5e4*r.Float64())
		case 1:
			fmt.Fprintf(&b, "\n{'loss': %.4f, 'grad_norm': %v, 'num_input_tokens_seen': %d, 'epoch': %.2f}\n", loss, r.Float64(), step*4096, float64(step)/1000)
		case 2:
			fmt.Fprintf(&b, "\n2027/01/08 12:%02d:%02d - INFO - Epoch(train) [%d][%d/1000] time: %.4f data_time: %.4f memory: 10240 loss_cls: %.4f loss_bbox: %.4f\n",
				step/60%60, step%60, step/1000, done, r.Float64(), r.Float64()/10, loss, r.Float64())
		}
		if step%100 == 0 {
			fmt.Fprintf(&b, "\nSaving to path /data/runs/checkpoint-%d; key: val_loss, patience 5; see https://tracker.example/lab/vision/runs/%x\n", step, r.Uint32())
		}
	}
	return b.Bytes()[:size]
}

func cpuTime(b *testing.B, who int) time.Duration {
	var use unix.Rusage
	if err := unix.Getrusage(who, &use); err != nil {
		b.Fatal(err)
	}
	return time.Duration(use.Utime.Nano() + use.Stime.Nano())
}

// awaitIdle returns when the node has stopped reading metrics from the log and copying it.
func awaitIdle(b *testing.B) {
	last := cpuTime(b, unix.RUSAGE_SELF)
	for range time.Tick(2 * time.Second) {
		now := cpuTime(b, unix.RUSAGE_SELF)
		if now-last < 50*time.Millisecond {
			return
		}
		last = now
	}
}

// download reads a response on the calling thread, so that its CPU time can be told from the node's.
func download(b *testing.B, url, token string) int64 {
	r, err := http.NewRequestWithContext(b.Context(), http.MethodGet, url, nil)
	if err != nil {
		b.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	conn, err := net.Dial("tcp", r.URL.Host)
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	if err := r.Write(conn); err != nil {
		b.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReaderSize(conn, 1<<20), r)
	if err != nil {
		b.Fatal(err)
	}
	defer response.Body.Close()
	n, err := io.Copy(io.Discard, response.Body)
	if err != nil {
		b.Fatal(err)
	}
	return n
}

// BenchmarkLogOfAnotherMember measures the CPU time that a node needs to serve a log of 200 MB to a
// member who does not own the run.
func BenchmarkLogOfAnotherMember(b *testing.B) {
	const size = 200_000_000
	file := filepath.Join(b.TempDir(), "log")
	if err := os.WriteFile(file, trainingLog(size), 0o600); err != nil {
		b.Fatal(err)
	}
	m := nodetest.Start(b, 1).Nodes[0]
	bob, err := m.Client().CreateToken(b.Context(), api.TokenRequest{Kind: fsm.AccessUser, User: "bob", Role: fsm.Member})
	if err != nil {
		b.Fatal(err)
	}
	id := m.Run("cat " + file)
	awaitIdle(b)
	m.WaitStatus(id, fsm.Completed)
	measure := func(b *testing.B) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		ofNode := func() time.Duration { return cpuTime(b, unix.RUSAGE_SELF) - cpuTime(b, unix.RUSAGE_THREAD) }
		awaitIdle(b)
		before := ofNode()
		for b.Loop() {
			if n := download(b, fmt.Sprint(m.URL(), "/api/queue/", id, "/logs"), bob.Token); n != size {
				b.Fatalf("read %d bytes", n)
			}
		}
		b.ReportMetric((ofNode()-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
	}
	b.Run("no secrets", measure)
	if _, err := m.Client().SetSecret(b.Context(), api.SecretRequest{Name: "WANDB_API_KEY", Value: "0f1e2d3c4b5a69788796a5b4c3d2e1f00f1e2d3c"}); err != nil {
		b.Fatal(err)
	}
	b.Run("a secret", measure)
}
