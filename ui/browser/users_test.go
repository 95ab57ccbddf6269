//go:build full

package browser

import (
	"net/url"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// act runs an item of a user's menu on the Users page.
func (x *tab) act(user, item string) {
	x.t.Helper()
	x.click("[data-user=" + user + "] .actions button")
	x.click(".menu button", item)
}

// closed waits until no dialog is open.
func (x *tab) closed() {
	x.t.Helper()
	x.until(`!document.querySelector("dialog")`)
}

func TestPeopleAreManagedInTheirRows(t *testing.T) {
	l := newLab(t)
	_, token := signin.NewUserToken("aaron", fsm.Member, time.Time{})
	l.apply("minji", &fsm.Grant{Access: token})
	_, expired := signin.NewUserToken("zoe", fsm.Member, time.Now().Add(-time.Hour))
	l.apply("minji", &fsm.Grant{Access: expired})
	l.submit("aaron", "cvlab: {command: train}\nseed: "+seedList(12), spec.Request{})
	l.plan()
	const row = "[data-user=aaron]"
	x := l.open("/settings/users")
	x.read("Access expired", "[data-user=zoe]")

	x.click(row+" [data-amount=gpus] button", "2 of ∞")
	x.see("dialog[open] input")
	x.write("3")
	x.press("Enter")
	x.read("2 of 3", row)
	x.click(row+" [data-amount=disk] button", "of ∞")
	x.see("dialog[open] input")
	x.write("1.5 TiB")
	x.press("Enter")
	x.read("of 1.5 TiB", row)

	// The role changes only once a warning is confirmed, and the last administrator stays one.
	x.choose(row+" select", "admin")
	x.click("dialog button", "No")
	x.until(`document.querySelector("` + row + ` select").value === "member"`)
	x.allow("409")
	x.choose("[data-user=minji] select", "member")
	x.click("dialog button", "Change role")
	x.read("last administrator", ".toasts")
	x.until(`document.querySelector("[data-user=minji] select").value === "admin"`)
	x.choose(row+" select", "viewer")
	x.read("aaron now has the viewer role", ".toasts")
	if role := l.state.View().AccessByID(token.ID).Role; role != fsm.Viewer {
		t.Errorf("aaron's token has the role %s", role)
	}

	x.act("aaron", "Link SSO")
	x.see("dialog[open] input")
	x.write("aaron@uni.example")
	x.submitUntouched("pages/settings/useraccess.tsx#bind", "dialog form", "people")
	x.read("aaron@uni.example", row)
	x.act("aaron", "Unlink")
	x.click("dialog button", "Unlink")
	x.until(`!document.querySelector("` + row + `").innerText.includes("@")`)

	x.act("aaron", "Remove")
	x.read("10 pending runs will be put on hold. 2 runs in progress will continue. Their results", "dialog")
	x.pictures("people-remove")
	x.click("dialog button", "Remove")
	x.read("cvlab cancel 1-2", "dialog .command")
	x.click("dialog button", "Done")
	x.read("Removed", row)
	if e := l.state.View().Experiment(12); e.Status != fsm.Held {
		t.Errorf("a pending experiment is %s", e.Status)
	}
}

func TestAnInvitationLinkSignsIn(t *testing.T) {
	l := newLab(t)
	x := l.open("/settings/users")
	x.click("button", "Invite")
	x.see("dialog[open] input")
	x.write("sua")
	x.submitUntouched("pages/settings/invite.tsx", "dialog form", "access")
	x.read("will not be shown again", "dialog")
	x.pictures("people-invitation")
	link, err := url.Parse(eval[string](x, `document.querySelector(".secret code").innerText`))
	x.must(err)
	x.click("dialog button", "Done")
	x.read("Invited, link expires", "[data-user=sua]")

	x.goToPlain(link.RequestURI())
	x.read("You are invited as sua, with the member role")
	x.picture("invitation")
	x.click("button", "Accept invitation")
	x.until(`document.querySelector("#token")?.checkVisibility()`)
	x.click("#token + button", "Copy")
	x.read("Copied", "#token + button")
	x.read("Download for Linux", "a[href='/api/cluster/binary']")
	x.picture("welcome")
	signIn(t, l.url, eval[string](x, `document.querySelector("#token").innerText`))

	// A member sees the same people, but no controls.
	x.goTo("/settings/users")
	x.read("you", "[data-user=sua] .tag")
	if n := eval[int](x, `document.querySelectorAll("[data-kind=people] :is(button, select)").length`); n > 0 {
		t.Errorf("a member sees %d controls", n)
	}
}

func TestAnInvitationAsksAboutASharedAccount(t *testing.T) {
	l := newLab(t)
	for n := range l.state.View().Nodes() {
		changed := *n
		changed.Account = "adm"
		l.apply("machinery", &fsm.Update{Node: changed})
	}
	l.apply("machinery", &fsm.SetAccounts{Rule: fsm.AccountOfPerson})
	x := l.open("/settings/users")
	for _, c := range []struct {
		user, button string
		shared       bool
	}{{"sua", "Do not allow", false}, {"tae", "Allow for all members", true}} {
		x.click("button", "Invite")
		x.see("dialog[open] input")
		x.write(c.user)
		x.click("dialog button", "Create link")
		x.read("where all runs use the account adm", "dialog")
		x.click("dialog button", c.button)
		x.read("will not be shown again", "dialog")
		if got := l.state.View().Accounts().Shared; got != c.shared {
			t.Errorf("after %q, shared is %v", c.button, got)
		}
		x.click("dialog button", "Done")
		x.closed()
	}
}
