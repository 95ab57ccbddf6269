package server

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/internal/servertest"
)

func TestMovingRunsToAnotherProject(t *testing.T) {
	l := newLab(t)
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"config": "project: cats\ncvlab: {command: python train.py}\n", "device": "cpu"}`)
	token := l.start(1)
	l.want(409, "PATCH", "/api/queue/1", tokenAna, `{"project": "dogs"}`)
	l.finish(token, fsm.ClassCompleted, 0)
	l.apply(&fsm.ReportSizes{Node: nodeA, Runs: []fsm.RunSize{{Token: token, Bytes: 1000}}})
	l.want(403, "PATCH", "/api/queue/1", tokenBob, `{"project": "dogs"}`)
	for _, name := range []string{"", " ", "..", `a\nb`, strings.Repeat("x", 300)} {
		l.want(422, "PATCH", "/api/queue/1", tokenAna, `{"project": "`+name+`"}`)
	}

	l.Apply(t, "bob", &fsm.SetReaders{Project: "bobs"})
	for _, project := range []string{"bobs", "small"} {
		l.apply(&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{Project: project}, Disk: new(int64(500))}})
		w := l.want(403, "PATCH", "/api/queue/1", tokenAna, `{"project": "`+project+`"}`)
		if strings.Contains(w.Body.String(), "disk limit") != (project == "small") {
			t.Errorf("a move to %s: %s", project, w.Body)
		}
	}

	l.apply(&fsm.SetProject{Name: "dogs", Keep: new(fsm.Keep("720h"))})
	w := l.want(200, "POST", "/api/queue/bulk", tokenAna, `{"action": "patch", "select": {"project": "cats"}, "patch": {"project": "dogs", "name": "base"}}`)
	if got := decoded[api.Changed](t, w).Warnings; len(got) != 1 || !strings.Contains(got[0].String(), "cvlab tag 1 --add keep") {
		t.Errorf("the warnings about retention are %v", got)
	}
	projects := decoded[api.ProjectsAnswer](t, l.ask("GET", "/api/projects", tokenAna, "")).Projects
	if len(projects) != 1 || projects[0].Name != "dogs" || projects[0].DiskBytes != 1000 {
		t.Errorf("the projects are %+v", projects)
	}
	if body := l.ask("GET", "/api/audit", tokenAdmin, "").Body.String(); !strings.Contains(body, "to project dogs") {
		t.Errorf("the audit log lacks the move: %s", body)
	}

	// The config still names the former project.
	rerun := decoded[api.Added](t, l.want(201, "POST", "/api/queue/1/rerun", tokenAna, "{}")).Experiments[0]
	if rerun.Project != "dogs" {
		t.Errorf("a rerun is in project %q", rerun.Project)
	}

	l.Apply(t, "bob", &fsm.SetReaders{Project: "thesis"})
	l.want(200, "PATCH", "/api/queue/1", tokenAdmin, `{"project": "thesis"}`)
	if page := l.ask("GET", "/api/queue?status=completed", tokenViewer, "").Body.String(); strings.Contains(page, "base") || !strings.Contains(page, "(private)") {
		t.Errorf("a viewer sees a run that moved to a private project: %s", page)
	}
}

// projectSecrets is a sealer with one secret for each project.
type projectSecrets struct{ servertest.Sealer }

func (projectSecrets) Masked(_, project string) (map[string]string, error) {
	return map[string]string{"DB_PASSWORD": "canary-of-" + project}, nil
}

func TestAMovedRunMasksTheSecretsOfAllItsProjects(t *testing.T) {
	l := newLab(t)
	l.restart(func(o *Options) { o.Secrets = projectSecrets{sealer} })
	id := l.submit("ana", fsm.Spec{Project: "cats", Command: []string{"true"}})
	attempt := func(output string) {
		token := l.start(id)
		l.write(token, "password "+output+"\n")
		l.finish(token, fsm.ClassUserError, 1)
	}
	wantMasked := func(when string) {
		t.Helper()
		if log := l.want(200, "GET", "/api/queue/1/logs", tokenBob, "").Body.String(); strings.Contains(log, "canary") || !strings.Contains(log, "password") {
			t.Errorf("%s, bob reads %q", when, log)
		}
	}
	attempt("canary-of-cats")
	wantMasked("before the move")
	l.want(200, "PATCH", "/api/queue/1", tokenAna, `{"project": "dogs"}`)
	wantMasked("after the move")
	l.want(200, "POST", "/api/queue/1/retry", tokenAna, "{}")
	attempt("canary-of-dogs")
	wantMasked("after a retry")
}

func TestUnnamedRunsHaveLabels(t *testing.T) {
	l := newLab(t)
	l.Apply(t, "ana", &fsm.SetReaders{Project: "secret"})
	command := func(line string) string {
		return `"command": ["` + strings.ReplaceAll(line, " ", `", "`) + `"]`
	}
	const long = "python many.py --epochs 5 --batch 32 --model vit --lr "
	for _, c := range []struct{ request, want string }{
		{command("python3 src/train.py --lr 0.1 --out /tmp/x"), "train.py lr=0.1"},
		{command("torchrun tools/train.py configs/r50.py"), "train.py r50.py"},
		{command("python -m pkg.fit lr=3e-4"), "pkg.fit lr=3e-4"},
		{command("sleep 60"), "sleep 60"},
		{command("python a.py --api-key c4n4ry-12345678 --seed 1"), "a.py seed=1"},
		{command(long + "0.1"), "many.py epochs=5 batch=32 model=vit"},
		{command(long + "0.2"), "many.py lr=0.2"},
		{`"config": "lr: [0.1, 0.2]\nseed: 1\ncvlab:\n  command: python s.py {--lr} {--seed}\n"`, "s.py lr=0.1"},
		{command("python a.py") + `, "name": "base"`, ""},
		{command("python a.py") + `, "project": "secret"`, ""},
	} {
		id := decoded[api.Added](t, l.want(201, "POST", "/api/queue/add", tokenAna, "{"+c.request+"}")).Experiments[0].ID
		page := decoded[api.Queue](t, l.ask("GET", "/api/queue", tokenBob, ""))
		got := "missing"
		for _, e := range page.Experiments {
			if e.ID == id {
				got = e.Label
			}
		}
		if got != c.want {
			t.Errorf("%s has the label %q, want %q", c.request, got, c.want)
		}
	}
	if got := blockOf(t, l, "chart\nruns: 6-7").Runs; len(got) != 2 || !strings.HasPrefix(got[0].Label, "many.py lr=0.") {
		t.Errorf("a report's legend has %+v", got)
	}
	first := func() api.Detail { return decoded[api.Detail](t, l.ask("GET", "/api/queue/1", tokenBob, "")) }
	if d := first(); d.Name != "default-1" {
		t.Errorf("the name is %q", d.Name)
	}
	l.want(200, "PATCH", "/api/queue/1", tokenAna, `{"name": "baseline"}`)
	if d := first(); d.Name != "baseline" || d.Label != "" {
		t.Errorf("a renamed run has the name %q and the label %q", d.Name, d.Label)
	}
}
