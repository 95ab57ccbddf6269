package storage

import (
	"fmt"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

func TestOnlyLastingProblemsAreReported(t *testing.T) {
	state := fsm.New()
	now := time.Unix(1_800_000_000, 0)
	apply := func(c fsm.Command) {
		t.Helper()
		data, err := fsm.Encode(fsm.Entry{By: "a", At: now, Command: c})
		if err != nil {
			t.Fatal(err)
		}
		if r, err := state.Apply(state.Index()+1, data); err != nil || r.Refused() {
			t.Fatalf("%s: %v %v", c.Kind(), err, r.Message)
		}
	}
	apply(&fsm.Found{Cluster: "c", Name: "lab", Version: fsm.Newest, Node: fsm.Node{ID: "a", Name: "a"}})
	var w watcher
	short := message.Plain("1 GiB free")
	fine := message.Message{}
	waiting := exposure{Runs: []archive.Exposed{{Experiment: 1, Files: 1}}}
	noRoom := exposure{Runs: []archive.Exposed{{Experiment: 2, Files: 1, NoRoom: true}}}
	for i, step := range []struct {
		after time.Duration
		disk  message.Message
		only  exposure
		want  string
	}{
		{0, short, waiting, "[]"},
		{shortFor / 2, fine, waiting, "[]"}, // copies have yielded
		{shortFor, short, waiting, "[]"},
		{shortFor, short, waiting, "[short]"},
		{time.Minute, fine, noRoom, "[short]"},
		{noRoomFor, short, noRoom, "[short unreplicated]"},
		{overAfter - time.Second, fine, exposure{}, "[short unreplicated]"},
		{time.Second, fine, waiting, "[]"},
		{exposedFor, fine, waiting, "[unreplicated]"},
	} {
		now = now.Add(step.after)
		for _, c := range w.look(state.View(), "a", step.disk, step.only, now) {
			apply(c)
		}
		if got := fmt.Sprint(state.View().Node("a").StorageProblems); got != step.want {
			t.Fatalf("step %d: %s, want %s", i, got, step.want)
		}
		if again := w.look(state.View(), "a", step.disk, step.only, now); len(again) > 0 {
			t.Fatalf("step %d: reported again: %+v", i, again[0])
		}
	}
}
