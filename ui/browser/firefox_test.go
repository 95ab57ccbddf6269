//go:build full

package browser

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// The main flows work in Firefox: sign in, submit, watch the queue, the log and the charts, cancel,
// and invite a user.
func TestMainFlowsInFirefox(t *testing.T) {
	l := newLab(t)
	text, access := signin.NewUserToken("minji", fsm.Admin, time.Time{})
	l.apply("machinery", &fsm.Grant{Access: access})
	x := l.openFirefox()
	x.click("input[name=token]")
	x.write(text)
	x.click("form:has(input[name=token]) button")
	x.arrive("/")
	x.healthy("1 machine online", "Leader: gpu-1")

	x.click(".firsts a", "Open example")
	x.see(".cm-content")
	x.read("6 runs", ".plan")
	x.click(".submit .main")
	x.read("6 runs queued", ".toasts")

	x.click(".rail a", "Queue")
	x.read("Pending 6", ".tabs")
	l.plan()
	token := l.state.View().Experiment(1).Token
	l.change(func() { l.series[token] = []api.MetricSeries{curve("train_loss", 40, 2.3, 0.2)} })
	l.print(token, "epoch 1\n")
	x.click(".table button.fold")
	x.read("Running", ".table tr:has(a[href='/runs/1'])")
	x.click(".table a[href='/runs/1']")

	x.click(".tabs a", "Log")
	x.read("epoch 1", ".log")
	l.print(token, "epoch 2\n")
	x.read("epoch 2", ".log")

	x.click(".tabs a", "Overview")
	x.read("train_loss", ".chart")
	x.until(`((c) => c.getContext("2d").getImageData(0, 0, c.width, c.height).data.some(Boolean))(document.querySelector(".chart canvas"))`)

	x.click(".top button", "Cancel")
	x.click("dialog button.bad")
	x.read("Cancelling")
	if e := l.state.View().Experiment(1); !e.Cancelling {
		t.Errorf("experiment 1 is %s and not being cancelled", e.Status)
	}

	x.click(".rail a", "Settings")
	x.click("a[href='/settings/users']")
	x.read("you", "[data-user=minji] .tag")
	x.click("button", "Invite")
	x.click("dialog input")
	x.write("sua")
	x.click("dialog button.main")
	x.read("will not be shown again", "dialog")
	x.click("dialog button", "Done")
	x.read("Invited", "[data-user=sua]")
}
