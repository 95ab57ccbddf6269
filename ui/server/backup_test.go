package server

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// backUp returns a backup, which must contain no marker.
func (l *lab) backUp() string {
	l.t.Helper()
	text := l.want(200, "GET", "/api/cluster/backup", tokenAdmin, "").Body.String()
	for _, found := range regexp.MustCompile(`.{0,80}mk[0-9].{0,20}`).FindAllString(text, -1) {
		l.t.Errorf("the backup has a credential: %s", found)
	}
	return text
}

// restore replaces the cluster with that of a backup.
func (l *lab) restore(backup string) {
	l.t.Helper()
	state := fsm.New()
	if err := state.Restore(strings.NewReader(backup)); err != nil {
		l.t.Fatal(err)
	}
	l.setState(state)
	l.apply(&fsm.NewRecoveryEpoch{Node: nodeA})
	l.restart(func(*Options) {})
}

func (l *lab) add(q api.AddRequest) uint64 {
	l.t.Helper()
	q.Device = "cpu"
	body, err := json.Marshal(q)
	if err != nil {
		l.t.Fatal(err)
	}
	return decoded[api.Added](l.t, l.want(201, "POST", "/api/queue/add", tokenAna, string(body))).Experiments[0].ID
}

func TestABackupHoldsNoCredentials(t *testing.T) {
	const mail = "smtp://ana:mk1mail@mail.example/?from=ana@lab.example&to=ana@lab.example"
	train := []string{"python", "train.py"}
	for name, c := range map[string]struct {
		request      api.AddRequest
		asks, supply string
	}{
		"a variable":          {api.AddRequest{Command: train, Env: map[string]string{"HF_TOKEN": "mk1-variable", "BATCH": "256"}}, "HF_TOKEN", `"env": {"HF_TOKEN": "mk2-again"}`},
		"an exported one":     {api.AddRequest{Command: train, Exported: map[string]string{"DB_PASSWORD": "mk1"}}, "DB_PASSWORD", `"env": {"DB_PASSWORD": "mk2"}`},
		"one in a config":     {api.AddRequest{Config: "cvlab:\n  command: [python, train.py]\n  env: {HF_TOKEN: mk1-in-config}\n"}, "HF_TOKEN", `"env": {"HF_TOKEN": "mk2"}`},
		"a short one":         {api.AddRequest{Config: "cvlab:\n  command: [python, train.py]\n  env:\n    MY_TOKEN: mk1 # short\n"}, "MY_TOKEN", `"set": ["cvlab.env.MY_TOKEN=mk2"]`},
		"a key of a config":   {api.AddRequest{Config: "db: {password: mk1}\ncvlab: {command: 'python train.py {config}'}\n"}, "db.password", `"set": ["db.password=mk2"]`},
		"a swept key":         {api.AddRequest{Config: "api_key: [mk1-first, mk2-second]\ncvlab: {command: 'python train.py {config}'}\n"}, "api_key", `"set": ["api_key=mk3"]`},
		"an argument":         {api.AddRequest{Command: []string{"python", "train.py", "--api-key", "mk1"}}, "command", `"command": ["python", "train.py", "--api-key", "mk2"]`},
		"before the program":  {api.AddRequest{Command: []string{"env", "DB_PASSWORD=mk1", "train"}}, "command", `"command": ["train"]`},
		"in a shell command":  {api.AddRequest{Command: []string{"sh", "-c", "DB_PASSWORD=mk1 train"}}, "command", `"command": ["train"]`},
		"a mail password":     {api.AddRequest{Command: train, Notify: []string{mail}}, "notify", `"notify": ["ana@lab.example"]`},
		"one of a config too": {api.AddRequest{Config: "cvlab:\n  command: [train]\n  notify: ['" + mail + "']\n"}, "notify", `"notify": ["ana@lab.example"]`},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			id := l.add(c.request)
			l.finish(l.start(id), fsm.ClassCompleted, 0)
			pending := l.add(c.request)
			l.restore(l.backUp())
			if e := l.state.View().Experiment(pending); e.Status != fsm.Held || !strings.Contains(e.Message.String(), c.asks) {
				t.Errorf("the pending run is %s: %s", e.Status, e.Message)
			}
			rerun := api.QueuePath(id, "/rerun")
			if got := l.want(422, "POST", rerun, tokenAna, `{}`).Body.String(); !strings.Contains(got, "credentials in "+c.asks) {
				t.Errorf("the rerun does not ask for %s: %s", c.asks, got)
			}
			again := decoded[api.Added](t, l.want(201, "POST", rerun, tokenAna, "{"+c.supply+"}")).Experiments[0]
			if again.Status != fsm.Pending {
				t.Errorf("the rerun is %s", again.Status)
			}
			l.backUp()
		})
	}
}

func TestARestoredRunNeverStartsWithoutItsCredential(t *testing.T) {
	l := newLab(t)
	keyed := api.AddRequest{Command: []string{"train"}, Env: map[string]string{"HF_TOKEN": "mk1-variable"}}
	failed := l.add(keyed)
	running := l.add(keyed)
	assigned := l.add(keyed)
	plain := l.add(api.AddRequest{Command: []string{"train"}, Env: map[string]string{"BATCH": "256"}, Notify: []string{"https://hooks.example/0123456789"}})
	l.finish(l.start(failed), fsm.ClassUserError, 1)
	attempt := l.start(running)
	l.apply(&fsm.Assign{Experiment: assigned, Node: nodeA})
	l.restore(l.backUp())
	l.restore(l.backUp()) // a second backup remembers the loss
	l.apply(&fsm.Finish{Token: attempt, Node: nodeA, Class: fsm.ClassNodeLost})

	for id, action := range map[uint64]string{failed: "/retry", running: "/release", assigned: "/release"} {
		if got := l.want(409, "POST", api.QueuePath(id, action), tokenAna, "").Body.String(); !strings.Contains(got, "credentials in HF_TOKEN") {
			t.Errorf("%s of %d: %s", action, id, got)
		}
	}
	v := l.state.View()
	for id, want := range map[uint64]fsm.Status{failed: fsm.Failed, running: fsm.Held, assigned: fsm.Held, plain: fsm.Pending} {
		if got := v.Experiment(id).Status; got != want {
			t.Errorf("run %d is %s, want %s", id, got, want)
		}
	}
	if s := v.Spec(v.Experiment(plain)); fmt.Sprint(s.Env, s.Notify) != "map[BATCH:256] [https://hooks.example/0123456789]" {
		t.Errorf("a run without credentials has %v and %v", s.Env, s.Notify)
	}
}

func TestOutputWithARemovedValueStaysPrivate(t *testing.T) {
	l := newLab(t)
	keyed := l.add(api.AddRequest{Command: []string{"train"}, Env: map[string]string{"HF_TOKEN": "mk1-variable"}})
	heir := l.submit("ana", fsm.Spec{Command: []string{"cat", "log"}, Files: []fsm.EarlierFile{{Name: "log", Experiment: keyed, Path: "log"}}})
	plain := l.add(api.AddRequest{Command: []string{"train"}})
	for _, id := range []uint64{keyed, heir, plain} {
		attempt := l.start(id)
		l.write(attempt, "it says mk1-variable\n")
		l.finish(attempt, fsm.ClassCompleted, 0)
	}
	l.restore(l.backUp())
	for id, want := range map[uint64]bool{keyed: false, heir: false, plain: true} {
		path := api.QueuePath(id, "/logs")
		if got := l.ask("GET", path, tokenBob, "").Body.String(); strings.Contains(got, "it says") != want {
			t.Errorf("another member reads of run %d: %s", id, got)
		}
		if got := l.want(200, "GET", path, tokenAna, "").Body.String(); !strings.Contains(got, "it says") {
			t.Errorf("the owner reads of run %d: %s", id, got)
		}
	}
}

func TestABackupHoldsNoPersonalMailPassword(t *testing.T) {
	l := newLab(t)
	l.apply(&fsm.Subscribe{Subscription: fsm.Subscription{ID: "s", User: "ana", URL: "SMTPS://ana@uni:mk1%40@mk2@mail.example:465/?from=a@b.example&to=c@d.example"}})
	l.restore(l.backUp())
	s := l.state.View().Subscription("s")
	if !strings.HasSuffix(s.URL, "@mail.example:465/?from=a@b.example&to=c@d.example") || !strings.Contains(s.Problem, "add it again") {
		t.Errorf("the subscription is %+v", s)
	}
}
