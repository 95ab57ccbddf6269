//go:build full

package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// busy is the furnished lab with curves, output and files of what runs. It gives a run whose first machine was lost.
func busy(t *testing.T) (*lab, uint64) {
	t.Helper()
	l := furnished(t)
	running := l.running("vit-small")
	lost := running[0]
	first := l.state.View().Attempt(l.state.View().Experiment(lost).Token)
	l.apply("machinery", &fsm.Publish{Token: first.Token, Node: first.Node, Seq: 29, Path: "checkpoints/epoch_029.pt", Digest: strings.Repeat("a", 64), Size: 83 << 20, Files: 1})
	l.finish(lost, fsm.ClassNodeLost, 255, "")
	second := l.apply("planner", &fsm.Assign{Experiment: lost, Node: first.Node, GPUs: first.GPUs}).Token
	l.apply("machinery", &fsm.Start{Token: second, Node: first.Node, BootID: "boot", Resumed: &fsm.Resumed{Token: first.Token, Seq: 29}})
	l.apply(first.Node, &fsm.ReportResume{Token: second, Node: first.Node, Verdict: fsm.VerdictResumed, Evidence: message.New("resume.proof_framework")})
	l.work(first.Node, first.GPUs)
	l.reach(lost, 0.412, 0.861)
	for i, id := range running {
		token, gap := l.state.View().Experiment(id).Token, float64(i)*0.05
		cpu, use := curve("cpu", 60, 20, 34), curve("gpu0/utilization", 60, 50, 96)
		for _, s := range []*api.MetricSeries{&cpu, &use} {
			s.File = curves.SystemFile
			for at := range s.Steps {
				s.Wall = append(s.Wall, api.Number(time.Now().Unix()-int64(60-at)*60))
			}
		}
		l.change(func() {
			l.output[token] = []byte(training(31))
			l.files[token] = map[string]written{"config.yaml": {data: vitConfig, at: time.Now()}, "checkpoints/epoch_029.pt": {size: 87_241_331, at: time.Now()}}
			l.series[token] = []api.MetricSeries{curve("train_loss", 62, 2.3, 0.18+gap), curve("val_acc", 62, 0.1, 0.9-gap), cpu, use}
		})
	}
	return l, lost
}

// running gives the experiments of a project that run, by number.
func (l *lab) running(project string) (ids []uint64) {
	for e := range l.state.View().ByStatus(fsm.Running) {
		if e.Project == project {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// walk goes to another page as a link does, without loading the document again.
func (x *tab) walk(path string) {
	x.t.Helper()
	eval[bool](x, fmt.Sprintf(`history.pushState(null, "", %s), dispatchEvent(new PopStateEvent("popstate")), true`, quoted(path)))
}

// visit is a page, or a dialog that is opened on it and closed again, with a text by which it is known.
type visit struct {
	path, shows, within string
	open                func(*tab)
}

func clicks(selector string, text ...string) func(*tab) {
	return func(x *tab) { x.click(selector, text...) }
}

// Everybody can use every page, and every dialog: by ear, by keyboard, in the dark, in Korean, and on a phone.
func TestEveryPageIsForEverybody(t *testing.T) {
	t.Run("the lab", func(t *testing.T) {
		l, _ := busy(t)
		l.tour([]visit{
			{path: "/home", shows: "Sweep #7", within: ".running"},
			{path: "/", shows: "outside cvlab", within: ".gpu"},
			{path: "/", shows: "Temperature", within: "dialog", open: clicks(".gpu[data-gpu='gpu-1:0'] .acts button")},
			{path: "/queue", shows: "Needs 1 GPU", within: ".table"},
			{path: "/queue", shows: "Move up in the queue", within: "dialog", open: func(x *tab) { x.press("?") }},
			{path: "/queue", shows: "gpu-3", within: "dialog .reasons", open: clicks(".why", "Needs 1 GPU")},
			{path: "/queue?state=failed", shows: "CUDA out of memory", within: ".table"},
			{path: "/execute?template=sweep", shows: "6 runs", within: ".plan"},
			{path: "/execute?template=sweep", shows: "gpu-2", within: "dialog", open: func(x *tab) {
				x.click("#execute-pick")
			}},
		})
	})
	t.Run("a run", func(t *testing.T) {
		l, run := busy(t)
		l.tour([]visit{
			{path: fmt.Sprintf("/runs/%d", run), shows: "resumed from epoch 29", within: ".timeline", open: func(x *tab) { x.read("train_loss", ".chart") }},
			{path: fmt.Sprintf("/runs/%d", run), shows: "since its last checkpoint", within: "dialog", open: clicks(".top .bad")},
			{path: fmt.Sprintf("/runs/%d?tab=log", run), shows: "epoch 30 train_loss", within: ".log"},
			{path: fmt.Sprintf("/runs/%d?tab=config", run), shows: "vit(depth=12)", within: ".config"},
			{path: fmt.Sprintf("/runs/%d?tab=files", run), shows: "epoch_029.pt", within: ".table"},
			{path: fmt.Sprintf("/runs/%d?tab=files", run), shows: "vit(depth=12)", within: "dialog", open: clicks("td button", "Preview")},
			{path: fmt.Sprintf("/runs/%d?tab=system", run), shows: "CPU", within: ".chart"},
		})
	})
	t.Run("many runs, and settings", func(t *testing.T) {
		l, _ := busy(t)
		ids := strings.Trim(strings.Join(strings.Fields(fmt.Sprint(l.running("vit-small"))), ","), "[]")
		l.tour([]visit{
			{path: "/projects", shows: "vit-small", within: ".table"},
			{path: "/projects/cifar", shows: "resnet18 lr=", within: ".table"},
			{path: "/projects/vit-small?group=lr", shows: "0.0003", within: ".table"},
			{path: "/projects/vit-small?view=parallel", shows: "lr", within: ".parallel"},
			{path: "/compare?id=" + ids, shows: "train_loss", within: ".chart"},
			{path: "/settings", shows: "minji", within: ".box"},
			{path: "/?details=1", shows: "gpu-3", within: ".box"},
			{path: "/settings/users", shows: "of ∞", within: "[data-user=sua]"},
			{path: "/datasets", shows: "No datasets yet", within: ".box"},
			{path: "/usage", shows: "minji", within: ".box"},
			{path: "/settings/tokens", shows: "Join tokens", within: ".box"},
			{path: "/settings/tokens", shows: "Role", within: "dialog", open: clicks("button", "New token")},
			{path: "/settings/tokens", shows: "will not be shown again", within: "dialog", open: func(x *tab) {
				x.click("button", "New token")
				x.see("dialog[open] input")
				x.write("sua")
				x.press("Enter")
			}},
			{path: "/settings/about", shows: "1.0.0", within: ".box"},
			{path: "/add-machine", shows: "/join.sh", within: ".command", open: clicks("button", "Generate command")},
		})
	})
}

// tour looks at pages one after another in one tab, as everybody sees them.
func (l *lab) tour(visits []visit) {
	l.t.Helper()
	x := l.open("/")
	for _, at := range visits {
		x.walk(at.path)
		if at.open != nil {
			at.open(x)
		}
		x.read(at.shows, at.within)
		x.accessible()
		x.picture("page" + strings.NewReplacer("/", "-", "?", "-", "=", "-").Replace(at.path))
		if eval[bool](x, `!!document.querySelector("dialog")`) {
			x.press("Escape")
			x.until(`!document.querySelector("dialog")`)
		}
	}
	if from := eval[[]string](x, `performance.getEntriesByType("resource").map((e) => e.name).filter((n) => !n.startsWith(location.origin) && !/^(data|blob):/.test(n))`); len(from) > 0 {
		l.t.Errorf("a page loads from elsewhere: %v", from)
	}
}
