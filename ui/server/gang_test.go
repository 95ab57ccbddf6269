package server

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// gang starts experiment 1 on gpu1 and gpu2 together.
func gang(t *testing.T) (*lab, fsm.Token) {
	l := newLab(t)
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "j", Kind: fsm.AccessJoin, Secret: []byte("0123456789abcdef0123456789abcdef"), Uses: 1}})
	l.apply(&fsm.Admit{Access: "j", Node: fsm.Node{ID: nodeB, Name: "gpu2", CPUSlots: 1, GPUs: []fsm.GPU{{UUID: "GPU-b"}}}})
	l.submit("ana", fsm.Spec{Project: "p", Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 1, Nodes: 2}})
	token := l.apply(&fsm.Assign{Experiment: 1, Node: nodeA, GPUs: []string{gpuA}, Others: []fsm.Slot{{Node: nodeB, GPUs: []string{"GPU-b"}}}}).Token
	l.apply(&fsm.Start{Token: token, Node: nodeA, BootID: "a", Port: 29500})
	l.apply(&fsm.Start{Token: token, Node: nodeB, BootID: "b"})
	return l, token
}

func TestGangIsShownWithItsParts(t *testing.T) {
	l, token := gang(t)
	get := func() api.Detail { return decoded[api.Detail](t, l.ask("GET", "/api/queue/1", tokenViewer, "")) }
	d := get()
	if d.Node != "gpu1" || !cmp.Equal(d.Nodes, []string{"gpu1", "gpu2"}) || !cmp.Equal(d.GPUs, []string{gpuA, "GPU-b"}) || d.Spec.Device != "2 machines with 1 GPU each" {
		t.Errorf("on %s of %v with %v, needs %q", d.Node, d.Nodes, d.GPUs, d.Spec.Device)
	}
	if a := d.Attempts[0]; a.Sentence != "running on gpu1 and gpu2" || len(a.Parts) != 2 || a.Parts[1].Node != "gpu2" || a.Parts[1].Sentence != "running on gpu2" {
		t.Errorf("attempt %+v", a)
	}
	for _, query := range []string{"node=gpu2", "node=" + nodeB, "text=node:gpu2"} {
		if q := decoded[api.Queue](t, l.ask("GET", "/api/queue?"+query, tokenViewer, "")); len(q.Experiments) != 1 {
			t.Errorf("%s finds %d experiments", query, len(q.Experiments))
		}
	}
	one := 1
	l.apply(&fsm.Finish{Token: token, Node: nodeB, Class: fsm.ClassUserError, ExitCode: &one, Message: message.Plain("no such file")})
	if a := get().Attempts[0]; a.State != fsm.AttemptStarted || a.Parts[1].State != fsm.AttemptEnded || a.Parts[0].State != fsm.AttemptStarted {
		t.Errorf("with one part that has failed: %+v", a)
	}
	l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCancelled})
	d = get()
	if a := d.Attempts[0]; !strings.HasPrefix(a.Sentence, "failed with exit code 1 on gpu2") || !strings.HasPrefix(a.Parts[0].Sentence, "cancelled on gpu1") {
		t.Errorf("in the end: %+v", a)
	}
	var said []string
	for _, m := range d.Timeline {
		said = append(said, m.What)
	}
	if text := strings.Join(said, "\n"); !strings.Contains(text, "attempt 1 started on gpu1 and gpu2\nattempt 1 ended on gpu1, rank 0: cancelled\nattempt 1 ended on gpu2, rank 1: user error") {
		t.Errorf("timeline:\n%s", text)
	}
}

func TestOutputOfEachRank(t *testing.T) {
	l, token := gang(t)
	l.write(token, "zero\n")
	l.mu.Lock()
	l.outputOfB = "one\n"
	l.mu.Unlock()
	for query, want := range map[string]string{"": "zero\n", "?rank=0": "zero\n", "?rank=1": "one\n", "?rank=1&tail=1&attempt=1": "one\n"} {
		if w := l.ask("GET", "/api/queue/1/logs"+query, tokenViewer, ""); w.Code != 200 || w.Body.String() != want {
			t.Errorf("%q gives %d, %q", query, w.Code, w.Body)
		}
	}
	for query, code := range map[string]int{"?rank=2": 404, "?rank=-1": 400, "?rank=64": 400, "?rank=x": 400} {
		if w := l.ask("GET", "/api/queue/1/logs"+query, tokenViewer, ""); w.Code != code {
			t.Errorf("%q gives %d, want %d", query, w.Code, code)
		}
	}
	l.apply(&fsm.Finish{Token: token, Node: nodeB, Class: fsm.ClassCompleted})
	l.apply(&fsm.Finish{Token: token, Node: nodeA, Class: fsm.ClassCompleted})
	got := ""
	end, err := l.client(l.serve(), tokenViewer).FollowLogs(t.Context(), 1, client.LogOptions{Rank: 1}, func(p client.LogPiece) error { got += string(p.Data); return nil })
	if err != nil || got != "one\n" || end.Status != fsm.Completed {
		t.Errorf("followed %q, %+v, %v", got, end, err)
	}
}
