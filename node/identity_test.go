//go:build full

package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/recovery"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/repair"
)

// founded makes a data directory of a node that was up once, on machine A.
func founded(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	n, err := open(t, dir, "A")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { err = n.Run(ctx) })
	for id := ""; id == ""; id, _, _ = n.member.State().View().Cluster() {
		select {
		case <-n.member.State().Changed():
		case <-time.After(50 * time.Millisecond):
		}
	}
	cancel()
	running.Wait()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func open(t *testing.T, dir, machine string) (*Node, error) {
	return New(t.Context(), Options{
		DataDir: dir, Name: "m1", Advertise: "127.0.0.1", HTTP: "127.0.0.1:0", Mesh: "127.0.0.1:0", Gossip: "127.0.0.1:0",
		SimulatedGPUs: 1, Machine: machine, Logger: slog.New(slog.DiscardHandler),
	})
}

// begin opens a node and closes it; want is the error that it must refuse with.
func begin(t *testing.T, dir, machine string, want error) string {
	t.Helper()
	t.Helper()
	n, err := open(t, dir, machine)
	if want != nil {
		if err == nil {
			n.Close()
		}
		if !errors.Is(err, want) {
			t.Fatalf("start gave %v, want %v", err, want)
		}
		return err.Error()
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return ""
}

func TestAKeyIsNeverReplacedInSilence(t *testing.T) {
	for _, c := range []struct {
		name string
		do   func(path string) error
	}{
		{"deleted", os.Remove},
		{"empty", func(p string) error { return os.Truncate(p, 0) }},
		{"cut", func(p string) error { return os.Truncate(p, 100) }},
		{"another key", func(p string) error {
			if err := os.Remove(p); err != nil {
				return err
			}
			_, _, err := mesh.LoadOrCreateIdentity(p)
			return err
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := founded(t)
			if err := c.do(filepath.Join(dir, datadir.KeyFile)); err != nil {
				t.Fatal(err)
			}
			said := begin(t, dir, "A", raftlog.ErrDamaged)
			for _, want := range []string{datadir.KeyFile, "cvlab admin recover", "Active runs continue"} {
				if !strings.Contains(said, want) {
					t.Errorf("%q is not in: %s", want, said)
				}
			}
			// The way out.
			r, err := repair.Recover(t.Context(), repair.RecoverOptions{DataDir: dir, Name: "m1", Carry: true, Logger: slog.New(slog.DiscardHandler)})
			if err != nil || !r.NewKey || r.Kept == "" {
				t.Fatalf("recover: %+v, %v", r, err)
			}
			begin(t, dir, "A", nil)
			if was, err := datadir.ReadFormer(dir); err != nil || was == "" || was == cluster.Owner(dir) {
				t.Errorf("the former self is noted as %q, %v", was, err)
			}
		})
	}
}

func TestADirectoryOfAnotherMachineIsRefused(t *testing.T) {
	dir := founded(t)
	said := begin(t, dir, "B", mesh.ErrCopied)
	if !strings.Contains(said, "cvlab machine reset-identity") || !strings.Contains(said, "--keep") {
		t.Errorf("no advice: %s", said)
	}
	begin(t, dir, "A", nil)
	// The same machine with a new mainboard.
	if err := repair.KeepIdentity(dir, "B"); err != nil {
		t.Fatal(err)
	}
	begin(t, dir, "B", nil)
	owner := cluster.Owner(dir)
	// A copy starts over; its original is not removed from the cluster.
	kept, err := repair.ResetIdentity(context.Background(), repair.ResetOptions{DataDir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil || kept == "" {
		t.Fatalf("start anew: %q, %v", kept, err)
	}
	if _, err := os.Stat(datadir.FormerPath(dir)); !os.IsNotExist(err) {
		t.Errorf("a copy tells the cluster that its original is gone: %v", err)
	}
	begin(t, dir, "C", nil)
	if now := cluster.Owner(dir); now == owner || now == "" {
		t.Errorf("after it started over it is %q, was %q", now, owner)
	}
}

func TestMarksThatAreDamagedAreMadeAnew(t *testing.T) {
	for _, text := range []string{"", "{}", `{"machine_id":"B","board":"B","macs":["B"]}` + "\n\"00000000\"\n"} {
		dir := founded(t)
		if err := os.WriteFile(filepath.Join(dir, datadir.MachineFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		begin(t, dir, "A", nil)
		begin(t, dir, "B", mesh.ErrCopied)
	}
}

func TestAJoinThatWasCutShortBringsTheOldClusterBack(t *testing.T) {
	dir := founded(t)
	owner := cluster.Owner(dir)
	if _, err := recovery.SetAsideCluster(dir); err != nil {
		t.Fatal(err)
	}
	begin(t, dir, "A", nil)
	if now := cluster.Owner(dir); now != owner {
		t.Errorf("it is %q after a crash in a join, was %q", now, owner)
	}
}

func TestRunsOutlastTheIdentityButStayInTheirCluster(t *testing.T) {
	dir := t.TempDir()
	n := openOnAnyDisk(t, dir)
	home := n.member.ClusterID()
	fixture.Must(t, n.runner.Prepare(t.Context(), executor.Job{Token: "0-7", Experiment: 1, Attempt: 1, Argv: []string{"true"}, Dir: dir}))
	output := n.runner.LogPath("0-7")
	fixture.Must(t, os.WriteFile(output, []byte("epoch 1"), 0o600))
	fixture.Must(t, n.Close())

	_, err := repair.ResetIdentity(t.Context(), repair.ResetOptions{DataDir: dir, Logger: fixture.Quiet()})
	fixture.Must(t, err)
	fixture.Must(t, datadir.SelectRuns(dir, home, false))
	if !fixture.HasFile(output) || !supervisor.Buried(filepath.Dir(output)) {
		t.Fatal("the attempt was not settled in place")
	}
	begin(t, dir, "A", nil) // founds another cluster
	if fixture.HasFile(output) {
		t.Error("another cluster finds the attempt under its own token")
	}
	fixture.Must(t, datadir.SelectRuns(dir, home, true))
	if !fixture.HasFile(output) {
		t.Error("the attempt did not return with the machine")
	}
}
