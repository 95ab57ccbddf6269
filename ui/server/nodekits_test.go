package server

import (
	"context"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/ui/api"
)

const agentConfig = `{"config":"agent: a\nlogger: csv\n"}`

// Whoever submits a config learns that its result may depend on the node, and whoever looks at the nodes learns which one differs.
func TestNodesWithDifferentKits(t *testing.T) {
	l := newLab(t)
	l.apply(&fsm.Grant{Access: fsm.Access{ID: "j", Kind: fsm.AccessJoin, Secret: make([]byte, 16), Uses: 2}})
	names := []string{"gpu1", "gpu2", "gpu3"}
	ids := []string{nodeA, nodeB, "nodec"}
	l.apply(&fsm.Admit{Node: fsm.Node{ID: ids[1], Name: names[1]}, Access: "j"})
	l.apply(&fsm.Admit{Node: fsm.Node{ID: ids[2], Name: names[2]}, Access: "j"})
	have := func(kits ...string) {
		for i, code := range kits {
			l.apply(&fsm.Update{Node: fsm.Node{ID: ids[i], Name: names[i], Kit: true, KitCode: code}})
		}
	}
	preview := func(body string) string {
		var told []string
		for _, w := range decoded[api.Preview](t, l.ask("POST", "/api/queue/preview", tokenViewer, body)).Warnings {
			told = append(told, w.Message)
		}
		return strings.Join(told, "\n")
	}
	warned := func() []string {
		var list []string
		for _, d := range decoded[api.DevicesAnswer](t, l.ask("GET", "/api/devices", tokenViewer, "")).Devices {
			for _, w := range d.Warnings {
				list = append(list, d.Name+": "+w)
			}
		}
		return list
	}
	const old, fresh = "88e8974c0ffee00", "aa10c0ffee00000"

	have(old, old, old)
	if got := preview(agentConfig); got != "" || len(warned()) > 0 {
		t.Errorf("equal kits: preview warns %q, nodes %q", got, warned())
	}
	have(fresh, fresh, old+"+1a2b3c4d")
	if got := preview(agentConfig); !strings.Contains(got, "gpu3 88e8974 with changes (1a2b3c4d)") || !strings.Contains(got, "gpu1 aa10c0f") {
		t.Errorf("different kits: preview warns %q", got)
	}
	if got := warned(); len(got) != 1 || !strings.HasPrefix(got[0], "gpu3: cvlab-kit is at 88e8974 with changes (1a2b3c4d) here but at aa10c0f") {
		t.Errorf("nodes: %q", got)
	}
	for what, body := range map[string]string{
		"a command":    `{"command":["python3","train.py"]}`,
		"on one node":  `{"config":"agent: a\nlogger: csv\n","device":"gpu3"}`,
		"a shell line": `{"config":"cvlab: {command: make train}\n"}`,
	} {
		if got := preview(body); strings.Contains(got, "cvlab-kit") {
			t.Errorf("%s: preview warns %q", what, got)
		}
	}
}

// The runs of a sweep have names of their own, as their files have.
func TestNamesOfASweep(t *testing.T) {
	l := newLab(t)
	w := l.ask("POST", "/api/queue/add", tokenAna, `{"config":"project: cats\nagent: a\nmodel: cnn\nlr: [0.1, 0.01]\nrun_name: \"{{model}}_{{lr}}_{{date}}\"\n"}`)
	out := decoded[api.Added](t, w)
	if len(out.Experiments) != 2 || out.Experiments[0].Name != "cnn_0.1_{{date}}" || out.Experiments[1].Name != "cnn_0.01_{{date}}" {
		t.Errorf("names: %+v", out.Experiments)
	}
}

// The preview tells at once what the kit will ask for, and proposes a config that has it. Shipped code may have a kit of its own.
func TestThePreviewKnowsTheKit(t *testing.T) {
	l := newLab(t)
	l.srv.submit.Kit = func(context.Context) *kitinfo.Inventory {
		return &kitinfo.Inventory{
			Agents:     map[string]kitinfo.Agent{"supervised": {Needs: []string{"metric", "model"}}},
			Components: map[string][]string{"metric": {"accuracy"}, "model": {"resnet18"}},
		}
	}
	p := decoded[api.Preview](t, l.ask("POST", "/api/queue/preview", tokenViewer, `{"config":"# mine\nmodel: resnet50\n","set":["epochs=2"]}`))
	if p.Proposal == nil || !strings.HasPrefix(p.Proposal.Config, "# mine\nmodel: resnet50\nepochs: 2\nagent: supervised\nmetric: accuracy\n") || len(p.Filled) != 2 {
		t.Errorf("it proposes %+v", p.Proposal)
	}
	if w := l.ask("POST", "/api/queue/add", tokenAna, `{"config":"model: resnet51\n"}`); w.Code != 422 || !strings.Contains(w.Body.String(), "resnet50") {
		t.Errorf("an unknown model: %d %s", w.Code, w.Body)
	}
	for _, body := range []string{`{"config":"agent: supervised\nmodel: resnet18\nmetric: accuracy\n"}`, `{"command":["make"]}`} {
		if p := decoded[api.Preview](t, l.ask("POST", "/api/queue/preview", tokenViewer, body)); p.Proposal != nil {
			t.Errorf("%s: it proposes %+v", body, p.Proposal)
		}
	}
}
