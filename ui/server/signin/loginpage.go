package signin

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"html/template"
	"net/http"
	"net/url"
	"runtime"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// signInPage is what the sign-in page shows. It works without a script: who cannot load the pages can still come in.
type signInPage struct {
	Text   map[string]string
	Node   string
	User   string // who is signed in already
	Code   string
	Next   string
	Failed string
	Hint   string
	// Provider says that one can sign in with another account; "" where that is not so.
	Provider string
	// Address is the configured URL of the web UI, or "". A sign-in through the provider must start
	// there, because the provider redirects to it and cookies belong to one host.
	Address string
	// Invited describes the invitation that Code belongs to, if any.
	Invited string
	// Welcome, Token and Login are set after an invitation was accepted.
	Welcome, Token, Login string
}

// LoginPage shows a form. It changes nothing: link previews and prefetching must not spend the code.
func (s *Handlers) LoginPage(w http.ResponseWriter, r *http.Request) error {
	p := signInPage{Code: message.Clip(r.URL.Query().Get("code"), 100), User: handler.CallerOf(r).User, Next: ownPath(r.URL.Query().Get("next"))}
	if from, err := url.Parse(r.Referer()); err == nil && from.Host == r.Host && p.Next == "/" {
		p.Next = ownPath(from.RequestURI())
	}
	if a := s.holder(p.Code, fsm.AccessLogin).Access; a != nil && isInvitation(a) {
		p.Invited = message.New("api.page_invited", "user", a.User, "role", message.Word(a.Role)).In(languageOf(r))
	}
	s.showSignIn(w, r, http.StatusOK, p)
	return nil
}

// PagesOrSignIn sends a browser that opens a page, and whose user is not known, to the sign-in page, and from there back. A page that is open
// when a session ends stays, and says so itself.
func (s *Handlers) PagesOrSignIn(pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := handler.CallerOf(r)
		starting := c.Refused != nil && c.Refused.NotReady()                       // the page itself asks again until it is known who reads it
		manual := r.URL.Path == "/help" || strings.HasPrefix(r.URL.Path, "/help/") // whoever cannot sign in finds there how to
		if c.User != "" || starting || manual || !strings.Contains(r.Header.Get("Accept"), "text/html") {
			pages.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		http.Redirect(w, r, "/login?next="+url.QueryEscape(r.URL.RequestURI()), http.StatusSeeOther)
	})
}

// signInAgain shows the form once more and says what went wrong. A code is not offered again: it is spent, or was never good.
func (s *Handlers) signInAgain(w http.ResponseWriter, r *http.Request, got credential, err error) error {
	e := s.AsProblem(r, err)
	p := signInPage{Next: ownPath(got.Next)}
	l := languageOf(r)
	p.Failed, p.Hint = e.Codes.Of("detail", e.Detail).In(l), e.Codes.Of("hint", e.Hint).In(l)
	if e.Status == http.StatusServiceUnavailable {
		p.Code = got.Code // nothing was stored
	}
	if e.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(e.RetryAfter))
	}
	s.showSignIn(w, r, e.Status, p)
	return nil
}

func (s *Handlers) showSignIn(w http.ResponseWriter, r *http.Request, status int, p signInPage) {
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	policy := "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
	if p.Token != "" || p.User != "" {
		script := signOutScript
		if p.Token != "" {
			script = copyScript
		}
		sum := sha256.Sum256([]byte(script))
		policy += "; script-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
	}
	h.Set("Content-Security-Policy", policy)
	// Not no-referrer: with that, browsers send the form with "Origin: null", which plain HTTP cannot tell from a foreign one.
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Vary", "Accept-Language")
	w.WriteHeader(status)
	if r.Method == http.MethodHead {
		return
	}
	p.Node, p.Text = s.NodeName, signInTexts(languageOf(r))
	if provider := s.Cluster.State().View().IdentityProvider(); provider != nil {
		p.Provider = message.New("api.page_provider", "provider", cmp.Or(provider.Title, hostOf(provider.Issuer))).In(languageOf(r))
		p.Address = strings.TrimRight(provider.Address, "/")
	}
	// The reader being gone is nobody's problem.
	_ = signInTemplate().Execute(w, p)
}

// ownPath keeps an address only when it is a path of these pages: a link must not lead people who sign in to another site.
func ownPath(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host != "" || u.Scheme != "" || !strings.HasPrefix(address, "/") || strings.HasPrefix(address, "//") ||
		strings.ContainsAny(address, "\\\r\n\t") || u.Path == "/login" || strings.HasPrefix(u.Path, "/api") {
		return "/"
	}
	return address
}

// destination is where a person goes after signing in: the page they came from, else their start page if they have experiments.
func (s *Handlers) destination(next, user string) string {
	if path := ownPath(next); path != "/" {
		return path
	}
	for e := range s.Cluster.State().View().Newest() {
		if e.User == user {
			return "/home"
		}
	}
	return "/"
}

// languageOf gives the language that the browser asks for before others.
func languageOf(r *http.Request) message.Language {
	if strings.HasPrefix(strings.ToLower(strings.TrimSpace(r.Header.Get("Accept-Language"))), "ko") {
		return message.Korean
	}
	return message.English
}

// signInTexts gives the page's texts.
func signInTexts(l message.Language) map[string]string {
	texts := map[string]string{"lang": string(l)}
	for name, m := range map[string]message.Message{
		"title": message.New("api.page_title"), "on": message.New("api.page_node"), "as": message.New("api.page_signed_in"),
		"out": message.New("api.page_sign_out"), "in": message.New("api.page_sign_in"), "link": message.New("api.page_link"),
		"token": message.New("api.page_token"), "where": message.New("api.page_where"), "or": message.New("api.page_terminal_link"), "help": message.New("api.page_help"),
		"accept": message.New("api.page_accept"), "save": message.New("api.page_welcome_token"), "cli": message.New("api.page_welcome_cli"), "continue": message.New("api.page_continue"),
		"copy": message.New("welcome.copy"), "copied": message.New("welcome.copied"), "download": message.New("welcome.download", "arch", runtime.GOARCH),
		"install": message.New("welcome.install"), "others": message.New("welcome.other_systems"),
	} {
		texts[name] = m.In(l)
	}
	return texts
}

// copyScript enables the copy buttons of the welcome page. It uses execCommand, because
// navigator.clipboard does not exist over plain HTTP.
const copyScript = `for (const button of document.querySelectorAll(".copyable button")) {
  button.hidden = false;
  button.onclick = () => {
    getSelection().selectAllChildren(button.previousElementSibling);
    if (document.execCommand("copy")) button.textContent = button.dataset.copied;
  };
}`

// signOutScript deletes the user's drafts, as ui/src/lib/drafts.ts does.
const signOutScript = `document.forms[0].onsubmit = () => {
  for (const key of Object.keys(localStorage)) if (/^(drafts?|report draft|notes)( |$)/.test(key)) localStorage.removeItem(key);
};`

func signInTemplate() *template.Template {
	return template.Must(template.New("login").Parse(`<!doctype html>
<html lang="{{.Text.lang}}"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>{{.Text.title}} · cvlab</title><link rel="icon" href="/icon.svg"><link rel="stylesheet" href="/app.css"></head><body><main class="signin">
<img src="/icon.svg" width="40" height="40" alt="">
<h1>cvlab</h1><p class="muted">{{.Text.on}} {{.Node}}</p>
{{if .Token}}<h2>{{.Welcome}}</h2>
<p>{{.Text.save}}</p><p class="copyable"><code id="token">{{.Token}}</code>{{template "copy" .}}</p>
{{if .Login}}<p>{{.Text.cli}}</p><p class="copyable"><code id="login">CVLAB_TOKEN={{.Token}} {{.Login}}</code>{{template "copy" .}}</p>{{end}}
<p class="small">{{.Text.install}} <a href="/api/cluster/binary" download>{{.Text.download}}</a> · <a href="/help/install" target="_blank">{{.Text.others}}</a></p>
<script>` + copyScript + `</script>
<p><a class="button main" href="{{.Next}}">{{.Text.continue}}</a></p>
{{else}}{{if .User}}<form method="post" action="/logout"><p>{{.Text.as}} <strong>{{.User}}</strong></p><button>{{.Text.out}}</button></form>
<script>` + signOutScript + `</script>{{end}}
<form method="post" action="/login">
{{if .Failed}}<p class="bad" role="alert">{{.Failed}}{{if .Hint}} · {{.Hint}}{{end}}</p>{{end}}
<input type="hidden" name="next" value="{{.Next}}">
{{if .Code}}<p>{{or .Invited .Text.link}}</p><input type="hidden" name="code" value="{{.Code}}">
<button class="main" autofocus>{{if .Invited}}{{.Text.accept}}{{else}}{{.Text.in}}{{end}}</button>
{{else}}{{if .Provider}}<p><a class="button main" href="{{.Address}}/login/provider?next={{.Next}}">{{.Provider}}</a></p>{{end}}
<label>{{.Text.token}} <input type="password" name="token" autocomplete="current-password" required autofocus></label>
<button class="main">{{.Text.in}}</button>
<p class="muted small">{{.Text.where}} <code>cvlab user invite NAME</code></p>
<p class="muted small">{{.Text.or}}</p>
<p class="small"><a href="/help/users#invite-a-user">{{.Text.help}}</a></p>{{end}}</form>{{end}}
</main></body></html>
{{define "copy"}}<button type="button" hidden aria-live="polite" data-copied="{{.Text.copied}}">{{.Text.copy}}</button>{{end}}`))
}
