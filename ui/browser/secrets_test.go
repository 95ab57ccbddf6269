//go:build full

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// A secret can be set and removed in the web UI, which never shows its value again.
func TestSecretsOnAPage(t *testing.T) {
	l := newLab(t)
	x := l.open("/settings")
	x.click(".tabs a", "Secrets")
	x.click("button", "Set secret")
	x.see("dialog[open] input")
	x.write("WANDB_API_KEY")
	x.press("Tab")
	x.write("canary-value")
	x.press("Enter")
	x.read("WANDB_API_KEY", "td")
	x.read("your runs", "td")
	if strings.Contains(eval[string](x, `document.body.innerHTML + [...document.querySelectorAll("input")].map((i) => i.value)`), "canary") {
		t.Error("the value is still in the page")
	}
	x.click("td button", "Remove")
	x.click("dialog button", "Remove")
	x.until(`document.querySelectorAll("td").length === 0`)
	for range l.state.View().Secrets() {
		t.Error("the secret was not removed")
	}
}

func TestReceivedSecretsAreListed(t *testing.T) {
	l := newLab(t)
	var copies []fsm.SealedCopy
	for n := range l.state.View().Nodes() {
		copies = append(copies, fsm.SealedCopy{Node: n.ID, Data: []byte("sealed")})
	}
	l.apply("minji", &fsm.SetSecret{Secret: fsm.SecretName{User: "minji", Name: "HF_TOKEN"}, Copies: copies})
	l.apply("ana", &fsm.SetSecret{Secret: fsm.SecretName{Project: "cats", Name: "TEAM_KEY"}, Copies: copies})
	id := l.submit("minji", "", spec.Request{Command: []string{"python", "train.py"}, Project: "cats"})[0]
	x := l.openAs("minji", fsm.Member, "/queue")
	for _, page := range []string{"/runs/%d?tab=overview", "/execute?from=%d"} {
		x.goTo(fmt.Sprintf(page, id))
		x.read("HF_TOKEN personal", "[data-secret]")
		x.read("TEAM_KEY project cats, set by ana", "[data-secret]")
	}
}
