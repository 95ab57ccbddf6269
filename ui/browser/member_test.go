package browser

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// joinAs invites a member, and accepts the invitation in the same tab, which is then hers.
func (x *tab) joinAs(user string) {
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
	x.goTo("/settings/users")
	x.read("you", "[data-user="+user+"] .tag")
}

func TestAnInvitedMemberWorksWithHerRuns(t *testing.T) {
	l := newLab(t)
	x := l.open("/")
	x.joinAs("sua")
	finished := func(user, lr string) uint64 {
		id := l.submit(user, "cvlab: {command: python train.py --lr "+lr+"}", spec.Request{})[0]
		l.plan()
		l.finish(id, fsm.ClassCompleted, 0, "")
		return id
	}
	first, second, others := finished("sua", "0.1"), finished("sua", "0.2"), finished("minji", "0.3")
	choose := func(item string) {
		x.click(".acts button[aria-haspopup]")
		x.click(".menu button", item)
		x.see("dialog input:focus")
	}

	x.goTo(fmt.Sprintf("/runs/%d", first))
	x.read("train.py lr=0.1", "h1")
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

	// A project's page drops a run that leaves it.
	x.goTo("/projects/default")
	x.read("train.py lr=0.2", ".table")
	x.click(fmt.Sprintf(`.table tr:has(a[href="/runs/%d"]) input[type=checkbox]`, second))
	x.click("footer button[aria-haspopup]", "1")
	x.click(".menu button", "Move to project")
	x.see("dialog input:focus")
	x.write("paper")
	x.press("Enter")
	x.until(fmt.Sprintf(`!document.querySelector('.table a[href="/runs/%d"]')`, second))
	x.goTo("/projects/paper")
	x.read("baseline", ".table")
	x.read("train.py lr=0.2", ".table")

	x.goTo(fmt.Sprintf("/runs/%d", others))
	x.click(".acts button[aria-haspopup]")
	x.until(`[...document.querySelectorAll(".menu button[aria-disabled=true]")].filter((b) => /Rename|Move to/.test(b.innerText)).length === 2`)
}
