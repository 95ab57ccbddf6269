package server

import (
	"bufio"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// ends returns the content of the "ended" events, in order.
func (e *ear) ends(t *testing.T) (said []string) {
	for _, x := range e.events() {
		if x.Type != api.TopicEnded {
			continue
		}
		var end api.EndedEvent
		if err := json.Unmarshal(x.Data, &end); err != nil {
			t.Fatal(err)
		}
		said = append(said, fmt.Sprintf("%d.%d %s %t", end.Experiment, end.Attempt, end.Class, end.Final))
	}
	return said
}

// A client that reconnects receives each attempt's end exactly once. A note on a finished run does
// not cause another end event.
func TestEventsTellWhatHappenedMeanwhile(t *testing.T) {
	l := newLab(t)
	url := l.serve()
	first := listen(t, l.client(url, tokenViewer), 0)
	id := l.submit("ana", fsm.Spec{Project: "cats", Retries: 1})
	within(t, "the submission", func() bool { k, _ := first.last(); return len(k) == 1 })
	_, seen := first.last()
	first.stop()

	l.finish(l.start(id), fsm.ClassUserError, 3)
	l.finish(l.start(id), fsm.ClassUserError, 4)
	waiting := l.submit("bob", fsm.Spec{Project: "dogs"})
	l.apply(&fsm.Cancel{Experiments: []uint64{waiting}})
	want := []string{"1.1 user error false", "1.2 user error true", "2.0 cancelled true"}
	second := listen(t, l.client(url, tokenViewer), seen)
	within(t, "three ends", func() bool { return slices.Equal(second.ends(t), want) })

	notes := "lr was too high"
	l.apply(&fsm.Annotate{Experiments: []uint64{id}, Notes: &notes})
	within(t, "the note", func() bool { k, _ := second.last(); return k[id].Notes == notes })
	if got := second.ends(t); !slices.Equal(got, want) {
		t.Errorf("after a note the ends are %v", got)
	}
	_, last := second.last()
	third := listen(t, l.client(url, tokenViewer), last)
	within(t, "hello", func() bool { return third.has(api.TopicCluster) })
	if got := third.ends(t); len(got) > 0 {
		t.Errorf("a reader that has heard all is told %v again", got)
	}
}

// After a restore, the log is shorter than the client's last index. The client starts over and
// receives all later events.
func TestEventsBeginAnewBehindTheEndOfTheLog(t *testing.T) {
	l := newLab(t)
	e := listen(t, l.client(l.serve(), tokenViewer), 99_999)
	within(t, "hello", func() bool { return e.has(api.TopicHello) })
	var hello api.Hello
	if err := json.Unmarshal(e.events()[0].Data, &hello); err != nil || hello.Resumed || hello.Index != l.state.Index() {
		t.Errorf("%+v, %v", hello, err)
	}
	l.submit("ana", fsm.Spec{Project: "cats"})
	within(t, "the submission", func() bool { k, _ := e.last(); return len(k) == 1 })
}

func TestEventsOfSomeTopics(t *testing.T) {
	l := newLab(t)
	url := l.serve()
	hear := func(query string) *ear {
		e := &ear{}
		resp := openStream(t, url+"/api/events?"+query, tokenAna, "")
		e.cancel = func() { resp.Body.Close() }
		e.group.Go(func() error {
			var name string
			for in := bufio.NewScanner(resp.Body); in.Scan(); {
				line := in.Text()
				if after, is := strings.CutPrefix(line, "event: "); is {
					name = after
				}
				if data, is := strings.CutPrefix(line, "data: "); is {
					e.add(api.Event{Type: name, Data: []byte(data)})
				}
			}
			return nil
		})
		t.Cleanup(e.stop)
		within(t, "hello", func() bool { return e.has(api.TopicHello) })
		return e
	}
	ended := hear("topic=ended")
	cats := hear("project=cats")
	mine := hear("user=me&topic=experiment,ended")
	for _, x := range []struct{ user, project string }{{"bob", "cats"}, {"ana", "dogs"}, {"bob", "dogs"}} {
		l.finish(l.start(l.submit(x.user, fsm.Spec{Project: x.project})), fsm.ClassCompleted, 0)
	}
	within(t, "the ends", func() bool { return len(ended.ends(t)) == 3 && len(cats.ends(t)) == 1 && len(mine.ends(t)) == 1 })
	// An experiment event follows the ended event of the same change.
	within(t, "the experiments", func() bool { return cats.has(api.TopicExperiment) && mine.has(api.TopicExperiment) })
	if k, _ := ended.last(); len(k) > 0 || ended.has(api.TopicDevice) || ended.has(api.TopicQueue) {
		t.Error("who asks for ends hears of something else")
	}
	if k, _ := cats.last(); len(k) != 1 || k[1].User != "bob" || cats.has(api.TopicCluster) {
		t.Errorf("of one project: %v", k)
	}
	if k, _ := mine.last(); len(k) != 1 || k[2].Project != "dogs" {
		t.Errorf("of one person: %v", k)
	}
	if w := l.ask("GET", "/api/events?topic=runs", tokenAna, ""); w.Code != 400 || !strings.Contains(w.Body.String(), "experiment, ended, queue") {
		t.Errorf("an unknown topic: %d, %s", w.Code, w.Body)
	}
}
