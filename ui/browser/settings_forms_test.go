//go:build full

package browser

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// Every setting has a value other than its default, so a form that resets one is caught.
func TestSettingsFormsChangeNothingElse(t *testing.T) {
	l := newLab(t)
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(map[string]string{"issuer": "https://" + r.Host}); err != nil {
			t.Error(err)
		}
	}))
	defer provider.Close()
	_, token := signin.NewUserToken("ana", fsm.Viewer, time.Time{})
	for _, c := range []fsm.Command{
		&fsm.Grant{Access: token},
		&fsm.SetPerson{Name: "ana", Account: new("kim.ana"), MayGain: new(true)},
		&fsm.SetLimit{Limit: fsm.Limit{GPUs: new(int64(2)), High: new(false)}},
		&fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: "ana"}, GPUs: new(int64(fsm.Unlimited)), Waiting: new(int64(0)), Disk: new(int64(500e9)), Urgent: new(true), High: new(false)}},
		&fsm.SetSecret{Secret: fsm.ClientSecret(), Copies: []fsm.SealedCopy{{Node: l.Leader, Data: []byte("client secret")}}},
		&fsm.SetIdentityProvider{Provider: &fsm.IdentityProvider{
			Issuer: provider.URL, ClientID: "cvlab", Title: "Uni", Claim: "uid", Address: "https://lab.uni.example", TrustEmail: true,
			Authorities: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw})),
			Admit:       []fsm.Admission{{Who: "group:cn=vision", Role: fsm.Admin}, {Who: "@uni.example", Role: fsm.Viewer}},
		}},
		&fsm.SetDelivery{MailServer: new("smtp://mail.uni.example:587"), MailFrom: new("cvlab@uni.example"), Address: new("https://lab.uni.example")},
		&fsm.SetScheduling{Order: fsm.OrderShortest, MinSlice: new(fsm.Duration(90 * time.Minute))},
	} {
		l.apply("dean", c)
	}

	x := l.open("/settings/users")
	x.click("[data-limit=everyone] .actions button", "Edit")
	x.submitUntouched("pages/settings/limitform.tsx", "dialog form")
	x.closed()
	x.act("ana", "Edit limits")
	x.submitUntouched("pages/settings/limitform.tsx", "dialog form")
	x.closed()
	// Changing one limit keeps the rights.
	x.click("[data-user=ana] [data-amount=gpus] button")
	x.see("dialog[open] input")
	x.write("6")
	x.submitUntouched("pages/settings/limitform.tsx", "dialog form", "limits.gpus")
	x.read("0 of 6", "[data-user=ana]")

	x.act("ana", "Set Unix account")
	x.submitUntouched("pages/settings/useraccess.tsx#account", "dialog form")
	x.closed()
	x.act("ana", "New invitation link")
	x.submitUntouched("pages/settings/invite.tsx", "dialog form", "access")
	x.click("dialog button", "Done")

	x.walk("/settings/tokens")
	x.click("[data-kind=user] button", "New token")
	x.see("dialog[open] input")
	x.write("ben")
	x.submitUntouched("pages/settings/tokens.tsx", "dialog form", "access")
	x.click("dialog button", "Done")
	for a := range l.state.View().AllAccess() {
		if a.User == "ana" && a.Role != fsm.Viewer {
			t.Errorf("ana's %s has the role %s, want her own", a.Kind, a.Role)
		}
		if life := a.ExpiresAt.Sub(a.CreatedAt).Round(24 * time.Hour); a.User == "ben" && (a.Role != fsm.Member || life != 90*24*time.Hour) {
			t.Errorf("a new token has the role %s and lasts %s, want member and 90 days", a.Role, life)
		}
	}

	x.walk("/settings/signin")
	x.submitUntouched("pages/settings/provider.tsx", "[name=issuer]")
	if by := l.state.View().IdentityProvider().By; by != "minji" {
		t.Errorf("the provider was last saved by %s", by)
	}
	x.walk("/settings/email")
	x.submitUntouched("pages/settings/email.tsx", "[name=mail_server]")
	x.walk("/settings/scheduling")
	x.see("[name=min_slice]:enabled")
	x.submitUntouched("pages/settings/scheduling.tsx", "[name=min_slice]")

	x.walk("/settings/secrets")
	x.click("button", "Set secret")
	x.see("dialog[open] input")
	x.write("HF_TOKEN")
	x.press("Tab")
	x.write("0123456789")
	x.submitUntouched("pages/settings/secrets.tsx", "dialog form", "secrets")
	x.read("your runs", "td")
	x.walk("/settings/notifications")
	x.click("button", "Add destination")
	x.see("dialog[open] input")
	x.write("minji@uni.example")
	x.submitUntouched("pages/settings/notifications.tsx", "dialog form", "subscriptions")
	x.read("all", "td")

	// Signing out is a form that the browser submits itself. It deletes only the session.
	x.walk("/settings/you")
	x.allow("401") // the event stream may reconnect before the page is gone
	before := l.records(nil)
	x.click("button", "Sign out")
	x.until(`document.querySelector(".signin")?.checkVisibility()`)
	after := l.records(nil)
	if deleted := len(before["access"]) - len(after["access"]); deleted != 1 {
		t.Errorf("signing out deleted %d credentials, want 1", deleted)
	}
	after["access"] = before["access"]
	if diff := cmp.Diff(before, after); diff != "" {
		t.Errorf("signing out changed the state (-before +after):\n%s", diff)
	}
}
