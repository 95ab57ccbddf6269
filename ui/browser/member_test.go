//go:build full

package browser

import (
	"net/url"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// joinAs invites a member, and accepts the invitation in the same tab, which is then hers. It
// returns her token.
func (x *tab) joinAs(user string) string {
	x.t.Helper()
	x.goTo("/settings/users")
	x.click("button", "Invite")
	x.see("dialog[open] input")
	x.write(user)
	x.press("Enter")
	x.see(".secret code")
	link, err := url.Parse(eval[string](x, `document.querySelector(".secret code").innerText`))
	x.must(err)

	x.goToPlain(link.RequestURI())
	x.read("You are invited as " + user + ", with the member role")
	x.click("button", "Accept invitation")
	x.until(`document.querySelector("#token")?.checkVisibility()`)
	token := eval[string](x, `document.querySelector("#token").innerText`)
	x.goTo("/settings/users")
	x.read("you", "[data-user="+user+"] .tag")
	return token
}

// resumingScript trains up to the epoch in its second argument, from the one in last.pt.
const resumingScript = `n=$(cat last.pt 2>/dev/null || echo 0)
while [ $n -lt $2 ]; do n=$((n + 1)); echo "epoch $n val_acc=0.$n"; echo $n > last.pt; done
`

// A member signs in with her invitation, and renames, moves and continues her runs on a real node.
func TestAnInvitedMemberWorksWithHerRuns(t *testing.T) {
	l := newLab(t)
	m := nodetest.Start(t, 1).Nodes[0]
	x := openNode(l, m, "/")
	sua, err := client.New(client.Options{URL: l.url, Token: x.joinAs("sua")})
	x.must(err)
	train := func(c *client.Client, epochs string) {
		t.Helper()
		added, err := c.Add(t.Context(), api.AddRequest{
			Command: []string{"sh", "train.sh", "--epochs", epochs}, Code: shipAs(t, c, "train.sh", resumingScript),
		})
		x.must(err)
		m.WaitStatus(added.Experiments[0].ID, fsm.Completed)
	}
	train(sua, "3")
	train(sua, "2")
	train(m.Client(), "1")
	choose := func(item string) {
		x.click(".acts button[aria-haspopup]")
		x.click(".menu button", item)
		x.see("dialog input:focus")
	}

	x.goTo("/runs/1")
	x.read("train.sh epochs=3", "h1")
	choose("Rename")
	x.write("baseline")
	x.submitUntouched("actions/organize.tsx", "dialog form", "experiments.name")
	x.read("baseline", "h1")
	x.closed()

	choose("Move to project")
	x.write("paper")
	x.press("Enter")
	x.read("Moved 1 run to paper")
	x.see(`.run a[href="/projects/paper"]`)

	x.click(".acts button", "Continue")
	x.read("Continue #1", ".origin")
	x.read("sh train.sh --epochs 3", ".plan .command")
	x.walk("/execute?from=1&continue=1&set=epochs%3D4")
	x.read("sh train.sh --epochs 4", ".plan .command")
	x.click(".submit .main")
	x.read("#4 queued", ".toasts")
	if d := m.WaitStatus(4, fsm.Completed); d.User != "sua" || d.Project != "paper" {
		t.Errorf("the new run is %s's, in the project %s", d.User, d.Project)
	}
	if got := m.Output(4); got != "epoch 4 val_acc=0.4\n" {
		t.Errorf("the new run printed %q", got)
	}
	x.walk("/runs/4")
	x.read("Continues #1", ".overview")

	// A project's page drops a run that leaves it.
	x.goTo("/projects/default")
	x.read("train.sh epochs=2", ".table")
	x.click(`.table tr:has(a[href="/runs/2"]) input[type=checkbox]`)
	x.click("footer button[aria-haspopup]", "1")
	x.click(".menu button", "Move to project")
	x.see("dialog input:focus")
	x.write("paper")
	x.press("Enter")
	x.until(`!document.querySelector('.table a[href="/runs/2"]')`)
	x.goTo("/projects/paper")
	x.read("baseline", ".table")
	x.read("train.sh epochs=2", ".table")

	// She cannot change another user's run.
	x.goTo("/runs/3")
	x.click(".acts button[aria-haspopup]")
	x.until(`[...document.querySelectorAll(".menu button[aria-disabled=true]")].filter((b) => /Rename|Move to/.test(b.innerText)).length === 2`)
}
