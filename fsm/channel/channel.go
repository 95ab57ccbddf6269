// Package channel parses notification addresses. They use shoutrrr's syntax, so that users can
// reuse addresses from other tools. Plain Slack, Discord, Mattermost and Teams webhook URLs are
// recognized as well.
//
//	c, err := channel.Parse("https://hooks.slack.com/services/T0/B0/x")
//	c.Kind      // slack
//	c.Short()   // slack: hooks.slack.com
package channel

import (
	"net/url"
	"regexp"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm/message"
)

// Kind specifies the format in which a channel accepts notifications.
type Kind string

// Values of Kind.
const (
	Webhook    Kind = "webhook"
	Slack      Kind = "slack"
	Discord    Kind = "discord"
	Telegram   Kind = "telegram"
	Mattermost Kind = "mattermost"
	Teams      Kind = "teams"
	Mail       Kind = "e-mail"
)

// Channel is a parsed address.
type Channel struct {
	Kind Kind
	// URL is the endpoint that notifications are posted to. For mail it is the server, smtp://… or
	// smtps://…, or empty for the cluster's mail server.
	URL string
	// Token authenticates a Slack app at URL.
	Token string
	// To lists the Telegram chats, the channel of a Slack app or Mattermost, or the mail
	// recipients. From is the mail sender.
	To   []string
	From string
}

// MaxLength is the maximum length of an address in bytes.
const MaxLength = 2000

// Parse parses an address. Its error explains the syntax but never quotes the input, since
// addresses contain secrets.
func Parse(text string) (Channel, error) {
	if len(text) > MaxLength || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return Channel{}, message.Err("notify.address_invalid")
	}
	if mailAddress(text) {
		return Channel{Kind: Mail, To: []string{text}}, nil
	}
	u, err := url.Parse(text)
	if err != nil {
		return Channel{}, message.Err("notify.address_invalid")
	}
	read := map[string]func(*url.URL) (Channel, bool){
		"http": web, "https": web, "generic+http": web, "generic+https": web, "generic": generic,
		"slack": slack, "discord": discord, "telegram": telegram, "mattermost": mattermost,
		"smtp": smtp, "smtps": smtp, "mailto": mailto,
	}[u.Scheme]
	if read == nil {
		return Channel{}, message.Err("notify.address_invalid")
	}
	c, good := read(u)
	if !good {
		return Channel{}, message.Err("notify.address_incomplete", "kind", u.Scheme)
	}
	return c, nil
}

// pattern compiles a regular expression on first use, to keep the cost out of process startup.
func pattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// mattermostHook matches the path of a Mattermost webhook, which may be on any host.
var mattermostHook = pattern(`^(/[^/]+)*/hooks/[a-z0-9]{26}$`)

// discordHook and teamsHook match the host and path of a webhook. Those of Teams are the triggers
// of workflows.
var (
	discordHook = pattern(`^((canary|ptb)\.)?discord(app)?\.com/api(/v[0-9]+)?/webhooks/`)
	teamsHook   = pattern(`^[^/]+\.(logic\.azure\.com|api\.powerplatform\.com)(/.*)?/workflows/[^/]+/triggers/`)
)

// web parses an HTTP URL, as copied from a browser or a chat service's settings.
func web(u *url.URL) (Channel, bool) {
	c := Channel{Kind: Webhook}
	if scheme, is := strings.CutPrefix(u.Scheme, "generic+"); is {
		u.Scheme = scheme
	} else {
		switch host := strings.ToLower(u.Hostname()); {
		case host == "hooks.slack.com":
			c.Kind = Slack
		case discordHook().MatchString(host + u.Path):
			c.Kind = Discord
		case teamsHook().MatchString(host + u.Path):
			c.Kind = Teams
		case mattermostHook().MatchString(u.Path):
			c.Kind = Mattermost
		}
	}
	u.Fragment = ""
	c.URL = u.String()
	return c, u.Hostname() != "" && u.Opaque == ""
}

// plain reports whether an address requests HTTP without TLS.
func plain(u *url.URL) bool { return strings.EqualFold(u.Query().Get("disabletls"), "yes") }

func scheme(u *url.URL) string {
	if plain(u) {
		return "http"
	}
	return "https"
}

func generic(u *url.URL) (Channel, bool) {
	q := u.Query()
	to := url.URL{Scheme: scheme(u), User: u.User, Host: u.Host, Path: u.Path}
	q.Del("disabletls")
	to.RawQuery = q.Encode()
	return Channel{Kind: Webhook, URL: to.String()}, u.Hostname() != ""
}

// slack parses slack://hook:T-B-X@webhook and slack://T/B/X for a webhook, and
// slack://xoxb:1-2-x@CHANNEL for an app.
func slack(u *url.URL) (Channel, bool) {
	kind := "hook"
	token := strings.ReplaceAll(strings.Trim(u.Host+u.Path, "/"), "/", "-")
	if secret, has := u.User.Password(); has {
		kind = u.User.Username()
		token = secret
	}
	parts := strings.Split(token, "-")
	if kind == "xoxb" || kind == "xoxp" {
		return Channel{Kind: Slack, URL: "https://slack.com/api/chat.postMessage", Token: kind + "-" + token, To: []string{u.Host}}, len(parts) >= 3 && u.Host != ""
	}
	to := url.URL{Scheme: "https", Host: "hooks.slack.com", Path: "/services/" + strings.Join(parts, "/")}
	return Channel{Kind: Slack, URL: to.String()}, kind == "hook" && len(parts) == 3 && parts[0] != "" && parts[1] != "" && parts[2] != ""
}

// discord parses discord://TOKEN@ID.
func discord(u *url.URL) (Channel, bool) {
	to := url.URL{Scheme: "https", Host: "discord.com", Path: "/api/webhooks/" + u.Host + "/" + u.User.Username()}
	return Channel{Kind: Discord, URL: to.String()}, u.Host != "" && u.User.Username() != ""
}

// telegram parses telegram://TOKEN@telegram?chats=@channel,123.
func telegram(u *url.URL) (Channel, bool) {
	q := u.Query()
	chats := items(q.Get("chats") + "," + q.Get("channels"))
	token := u.User.String()
	if half, err := url.PathUnescape(token); err == nil {
		token = half
	}
	to := url.URL{Scheme: "https", Host: "api.telegram.org", Path: "/bot" + token + "/sendMessage"}
	return Channel{Kind: Telegram, URL: to.String(), To: chats}, token != "" && !strings.Contains(token, "/") && len(chats) > 0
}

// mattermost parses mattermost://[NAME@]HOST[:PORT]/[PATH/]TOKEN[/CHANNEL].
func mattermost(u *url.URL) (Channel, bool) {
	parts := strings.Split(strings.Trim(u.Path, "/"), "/")
	c := Channel{Kind: Mattermost}
	if len(parts) > 1 {
		c.To = parts[len(parts)-1:]
		parts = parts[:len(parts)-1]
	}
	last := len(parts) - 1
	path := "/" + strings.Join(append(parts[:last:last], "hooks", parts[last]), "/")
	c.URL = (&url.URL{Scheme: scheme(u), Host: u.Host, Path: path}).String()
	return c, u.Hostname() != "" && parts[last] != ""
}

// smtp parses smtp://[USER:PASSWORD@]HOST[:PORT]/?from=A&to=B,C. As in shoutrrr, parameter names
// are case-insensitive, and encryption=ImplicitTLS is the same as smtps://.
func smtp(u *url.URL) (Channel, bool) {
	q := url.Values{}
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if value, err := url.PathUnescape(value); err == nil { // a plus sign belongs to the address
			q.Add(strings.ToLower(name), value)
		}
	}
	if strings.EqualFold(q.Get("encryption"), "ImplicitTLS") {
		u.Scheme = "smtps"
	}
	c := Channel{Kind: Mail, From: first(q, "from", "fromaddress"), To: items(first(q, "to", "toaddresses"))}
	c.URL = (&url.URL{Scheme: u.Scheme, User: u.User, Host: u.Host}).String()
	return c, u.Hostname() != "" && mailAddress(c.From) && len(c.To) > 0 && everyMailAddress(c.To)
}

// mailto parses mailto:A,B. Such mail is sent through the server that an administrator has
// configured.
func mailto(u *url.URL) (Channel, bool) {
	text, err := url.PathUnescape(u.Opaque)
	to := items(text)
	return Channel{Kind: Mail, To: to}, err == nil && len(to) > 0 && everyMailAddress(to)
}

// MailServer validates the address of a mail server: smtp://[USER:PASSWORD@]HOST[:PORT] or
// smtps://…
func MailServer(text string) error {
	u, err := url.Parse(text)
	isSMTP := err == nil && (u.Scheme == "smtp" || u.Scheme == "smtps")
	if !isSMTP || u.Hostname() == "" || strings.Trim(u.Path, "/") != "" || len(text) > MaxLength {
		return message.Err("notify.mail_server_invalid")
	}
	return nil
}

// CutPassword splits the password from a mail server's address. The password is "" if there is
// none.
func CutPassword(text string) (server, password string) {
	u, err := url.Parse(text)
	if err != nil {
		return text, ""
	}
	password, _ = u.User.Password()
	if password == "" {
		return text, ""
	}
	u.User = url.User(u.User.Username())
	return u.String(), password
}

// MailAddress returns an error unless text is a bare e-mail address.
func MailAddress(text string) error {
	if !mailAddress(text) {
		return message.Err("notify.mail_address_invalid")
	}
	return nil
}

// mailbox matches the usual form of an e-mail address. net/mail is avoided because it also accepts
// names and comments, and would import networking into the state machine.
var mailbox = pattern("^[A-Za-z0-9.!#$%&'*+=?^_{|}~-]+@[A-Za-z0-9-]+(\\.[A-Za-z0-9-]+)*$")

func mailAddress(text string) bool { return mailbox().MatchString(text) }

func everyMailAddress(all []string) bool {
	for _, a := range all {
		if !mailAddress(a) {
			return false
		}
	}
	return true
}

func first(q url.Values, names ...string) string {
	for _, name := range names {
		if q.Get(name) != "" {
			return q.Get(name)
		}
	}
	return ""
}

func items(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

// Short describes an address without its secrets, for users other than its owner.
func Short(text string) string {
	c, err := Parse(text)
	if err != nil {
		return "…"
	}
	return c.Short()
}

// Short describes a channel without its secrets.
func (c Channel) Short() string {
	if c.Kind == Mail {
		_, domain, _ := strings.Cut(c.To[0], "@")
		return string(c.Kind) + ": …@" + domain
	}
	u, err := url.Parse(c.URL)
	if err != nil {
		return string(c.Kind)
	}
	return string(c.Kind) + ": " + u.Host
}
