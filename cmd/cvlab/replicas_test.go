//go:build full

package main

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/raftlog/raftlogtest"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// The repair of one node's replica is reported by every node, until the saved state is moved away.
func TestARepairedReplicaIsReported(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 3)
	l.waitVoters(3)
	asked, odd := l.machines[0], l.machines[2]
	token := asked.token("prometheus", "viewer")
	id := l.submit(odd, api.AddRequest{Command: []string{"true"}, Name: "genuine", Hold: true})
	odd.terminate()
	log, err := raftlog.Open(raftlog.Options{Dir: filepath.Join(odd.Dir, "raft"), Member: true, Logger: slog.New(slog.DiscardHandler)})
	l.must(err)
	_, err = raftlogtest.Forge(log.Entries, "genuine", "forged")
	l.must(err)
	l.must(log.Close())
	// With this file the node requests a comparison when it starts, instead of within five minutes.
	l.must(os.WriteFile(filepath.Join(odd.Dir, "raft", "differs"), nil, 0o600))
	odd.restart()

	var shown string
	l.eventually(time.Minute, "the alert", func() bool {
		shown = asked.must("cluster")
		return strings.Contains(shown, "was repaired") && strings.Contains(shown, "3 of 3 matched")
	})
	if name := l.get(odd, id).Name; name != "genuine" {
		t.Errorf("after the repair the experiment is called %q", name)
	}
	saved, err := filepath.Glob(filepath.Join(odd.Dir, "diverged", "state-*"))
	if err != nil || len(saved) != 1 {
		t.Fatalf("saved states: %v, %v", saved, err)
	}
	if !strings.Contains(shown, "PROBLEM: "+odd.Name+"'s copy") || !strings.Contains(shown, saved[0]) {
		t.Errorf("cvlab cluster does not name the node and the file:\n%s", shown)
	}
	if out, _, code := asked.cvlab("doctor"); code == 0 || !strings.Contains(out, "was repaired") {
		t.Errorf("cvlab doctor exits with %d:\n%s", code, out)
	}

	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+asked.HTTP+"/metrics", nil)
	l.must(err)
	req.Header.Set("Authorization", "Bearer "+token)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	l.must(err)
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	l.must(err)
	for _, want := range []string{
		`cvlab_replica_state{machine="` + odd.Name + `",state="repaired"} 1`,
		`cvlab_replica_state{machine="` + asked.Name + `",state="ok"} 1`,
		`cvlab_replica_matched_timestamp_seconds{machine="` + odd.Name + `"}`,
	} {
		if !bytes.Contains(metrics, []byte(want)) {
			t.Errorf("/metrics lacks %s", want)
		}
	}

	l.must(os.Remove(saved[0]))
	l.eventually(time.Minute, "the end of the alert", func() bool { return !strings.Contains(asked.must("cluster"), "PROBLEM") })
}
