//go:build full

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
)

// tutorialConfig is the config from cvlab-kit's tutorial, as users copy it. It specifies no agent.
const tutorialConfig = `project: distributed_experiment

dataset:
  train: cifar10(split=train, download=true)
  val: cifar10(split=test, download=true)

model: resnet18(num_classes=10)
optimizer: adam(lr=0.001)
loss: cross_entropy
epochs: 100
batch_size: 128

# 특정 디바이스 지정 (선택사항)
# device: cuda:0
`

// paste pastes text into the focused element.
func (x *tab) paste(text string) {
	x.t.Helper()
	eval[bool](x, `{
		const clipboard = new DataTransfer();
		clipboard.setData("text/plain", `+quoted(text)+`);
		document.activeElement.dispatchEvent(new ClipboardEvent("paste", { clipboardData: clipboard, bubbles: true, cancelable: true }));
		true;
	}`)
}

// enter presses Tab until an element that matches selector has focus, then presses Enter.
func (x *tab) enter(selector string) {
	x.t.Helper()
	x.see(selector)
	for range 60 {
		if eval[bool](x, `document.activeElement.matches(`+quoted(selector)+`)`) {
			x.press("Enter")
			return
		}
		x.press("Tab")
	}
	x.t.Fatalf("Tab never comes to %s", selector)
}

// Steps 3 and 4 of cvlab-kit's tutorial: paste the config, add it, see which GPU it got, follow it
// in the queue and in its log.
func TestTutorialSteps3And4(t *testing.T) {
	words := map[string]struct{ filled, one, queued, free, pending, running, completed string }{
		"en": {"Added because cvlab-kit requires it", "1 run", "#1 queued", "5 of 6 GPUs free", "Pending", "Running", "Completed"},
		"ko": {"cvlab-kit에 필요해서 추가되는 항목", "실험 1개", "#1 추가됨", "빈 GPU 5 / 6개", "대기", "실행 중", "완료"},
	}
	for language, w := range words {
		for _, hand := range []string{"mouse", "keyboard"} {
			t.Run(language+" by "+hand, func(t *testing.T) {
				l := newLab(t, machine("main", "", 0, 0), machine("gpu-1", "NVIDIA GeForce RTX 4090", 2, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 4, 24*gib))
				l.kit.Store(&kitinfo.Inventory{
					Agents:     map[string]kitinfo.Agent{"supervised": {Needs: []string{"metric", "model"}, May: []string{"logger"}}},
					Components: map[string][]string{"metric": {"accuracy"}, "model": {"resnet18"}, "logger": {"csv"}},
				})
				x := l.openAs("minji", fsm.Member, "/settings")
				x.dress(look{language, "light", 1280})
				use := func(selector string, keys ...string) {
					t.Helper()
					switch {
					case hand == "mouse":
						x.click(selector)
					case len(keys) > 0:
						x.press(keys...)
					default:
						x.enter(selector)
					}
				}

				use(".rail a[href='/execute']", "g", "e")
				x.see(".cm-content")
				use(".cm-content", "/")
				x.paste(tutorialConfig)
				x.read(w.filled, "#execute-filled")
				x.picture("tutorial-filled-" + language)
				x.read(w.one, ".plan")
				x.read("특정 디바이스 지정", ".cm-content")
				x.until(`document.querySelector(".submit .main").ariaDisabled === "false"`)
				use(".submit .main", "Ctrl+Enter")
				x.read(w.queued, ".toasts")

				use(".bar-top a[href='/runs/1']")
				x.until(`location.pathname === "/runs/1"`)
				x.read(w.pending, "main")
				token := l.plan()[0]
				l.print(token, "Epoch [1/100]\n  train_loss: 2.305\n")
				v := l.state.View()
				if got := l.asked(1).Config; !strings.Contains(got, "agent: supervised\nmetric: accuracy\nlogger: csv") {
					t.Errorf("what was queued lacks the required keys:\n%s", got)
				}

				use(".rail a[href='"+clusterPage+"']", "g", "c")
				x.read(w.free, ".gpu-sum")
				card := fmt.Sprintf("[aria-label='%s']", v.Node(v.Attempt(token).Node).Name)
				for _, text := range []string{"minji", "#1", "16.8 / 24 GiB", "CPU"} {
					x.read(text, card)
				}

				use(".rail a[href='/queue']", "g", "q")
				x.read(w.running, ".table tbody")
				use(".table tbody a[href='/runs/1']", "j", "Enter")
				use(".tabs a[href*='tab=log']")
				x.read("train_loss: 2.305", ".log")
				l.print(token, "  val_acc: 0.112\n")
				x.read("val_acc: 0.112", ".log")
				l.finish(1, fsm.ClassCompleted, 0, "")
				x.read(w.completed, "main")
			})
		}
	}
}
