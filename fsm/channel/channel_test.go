package channel_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm/channel"
)

func TestParse(t *testing.T) {
	const hook = "abcdefghijklmnopqrstuvwxyz"
	const flow = "/workflows/1f/triggers/manual/paths/invoke?sig=s3cret"
	for _, c := range []struct {
		text  string
		want  channel.Channel
		short string
	}{
		{"https://example.org/hook?key=s3", channel.Channel{Kind: channel.Webhook, URL: "https://example.org/hook?key=s3"}, "webhook: example.org"},
		{"http://10.0.0.9:8065/x", channel.Channel{Kind: channel.Webhook, URL: "http://10.0.0.9:8065/x"}, "webhook: 10.0.0.9:8065"},
		{"generic+https://example.org/hook", channel.Channel{Kind: channel.Webhook, URL: "https://example.org/hook"}, "webhook: example.org"},
		{"generic://example.org/hook?disabletls=yes", channel.Channel{Kind: channel.Webhook, URL: "http://example.org/hook"}, "webhook: example.org"},
		{"https://hooks.slack.com/services/T0/B0/s3cret", channel.Channel{Kind: channel.Slack, URL: "https://hooks.slack.com/services/T0/B0/s3cret"}, "slack: hooks.slack.com"},
		{"slack://hook:T0-B0-s3cret@webhook", channel.Channel{Kind: channel.Slack, URL: "https://hooks.slack.com/services/T0/B0/s3cret"}, "slack: hooks.slack.com"},
		{"slack://T0/B0/s3cret", channel.Channel{Kind: channel.Slack, URL: "https://hooks.slack.com/services/T0/B0/s3cret"}, "slack: hooks.slack.com"},
		{"slack://xoxb:1-2-s3cret@C01", channel.Channel{Kind: channel.Slack, URL: "https://slack.com/api/chat.postMessage", Token: "xoxb-1-2-s3cret", To: []string{"C01"}}, "slack: slack.com"},
		{"https://discord.com/api/webhooks/12/s3cret", channel.Channel{Kind: channel.Discord, URL: "https://discord.com/api/webhooks/12/s3cret"}, "discord: discord.com"},
		{"https://canary.discord.com/api/v10/webhooks/12/s3cret", channel.Channel{Kind: channel.Discord, URL: "https://canary.discord.com/api/v10/webhooks/12/s3cret"}, "discord: canary.discord.com"},
		{"https://example.org/discord.com/api/webhooks/1", channel.Channel{Kind: channel.Webhook, URL: "https://example.org/discord.com/api/webhooks/1"}, "webhook: example.org"},
		{"https://a.b.logic.azure.com:443" + flow, channel.Channel{Kind: channel.Teams, URL: "https://a.b.logic.azure.com:443" + flow}, "teams: a.b.logic.azure.com:443"},
		{"https://a.environment.api.powerplatform.com/powerautomate/automations/direct" + flow, channel.Channel{Kind: channel.Teams, URL: "https://a.environment.api.powerplatform.com/powerautomate/automations/direct" + flow}, "teams: a.environment.api.powerplatform.com"},
		{"smtp://mail.lab/?fromAddress=me@lab.example&toAddresses=ana+gpu@lab.example%2Cbo@lab.example&Encryption=ImplicitTLS", channel.Channel{Kind: channel.Mail, URL: "smtps://mail.lab", From: "me@lab.example", To: []string{"ana+gpu@lab.example", "bo@lab.example"}}, "e-mail: …@lab.example"},
		{"discord://s3cret@12", channel.Channel{Kind: channel.Discord, URL: "https://discord.com/api/webhooks/12/s3cret"}, "discord: discord.com"},
		{"telegram://12:s3cret@telegram?chats=@lab,-34", channel.Channel{Kind: channel.Telegram, URL: "https://api.telegram.org/bot12:s3cret/sendMessage", To: []string{"@lab", "-34"}}, "telegram: api.telegram.org"},
		{"https://chat.lab/hooks/" + hook, channel.Channel{Kind: channel.Mattermost, URL: "https://chat.lab/hooks/" + hook}, "mattermost: chat.lab"},
		{"mattermost://bot@chat.lab:8065/" + hook + "/town", channel.Channel{Kind: channel.Mattermost, URL: "https://chat.lab:8065/hooks/" + hook, To: []string{"town"}}, "mattermost: chat.lab:8065"},
		{"mattermost://chat.lab/" + hook + "?disabletls=yes", channel.Channel{Kind: channel.Mattermost, URL: "http://chat.lab/hooks/" + hook}, "mattermost: chat.lab"},
		{"ana@uni.example", channel.Channel{Kind: channel.Mail, To: []string{"ana@uni.example"}}, "e-mail: …@uni.example"},
		{"mailto:ana@uni.example,bob@uni.example", channel.Channel{Kind: channel.Mail, To: []string{"ana@uni.example", "bob@uni.example"}}, "e-mail: …@uni.example"},
		{"smtp://me:s3cret@mail.lab:587/?from=me@lab.example&to=ana@lab.example", channel.Channel{Kind: channel.Mail, URL: "smtp://me:s3cret@mail.lab:587", From: "me@lab.example", To: []string{"ana@lab.example"}}, "e-mail: …@lab.example"},
	} {
		got, err := channel.Parse(c.text)
		if diff := cmp.Diff(c.want, got); diff != "" || err != nil {
			t.Errorf("%s: %v (-want +got)\n%s", c.text, err, diff)
			continue
		}
		if got.Short() != c.short || channel.Short(c.text) != c.short {
			t.Errorf("%s is shortened to %s, want %s", c.text, got.Short(), c.short)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, text := range []string{
		"", "x", "file:///etc/passwd", "https://", "https:example.org", "ftp://example.org", "gopher://example.org", "//example.org/s3cret", "https://exa mple.org",
		"slack://", "slack://T0/B0", "discord://12", "discord://@12", "telegram://12:s3cret@telegram", "telegram://telegram?chats=1", "mattermost://chat.lab", "mattermost:///s3cret",
		"smtp://mail.lab/?from=me@lab.example", "smtp://mail.lab/?to=ana@lab.example", "smtp://mail.lab/?from=me@lab.example&to=ana@lab.example%0d%0aBcc:x@y.example",
		"mailto:", "mailto:ana", "mailto:ana@lab.example%0aBcc:x@y.example", "ana@lab.example\r\nBcc: x@y.example", strings.Repeat("https://example.org/s3cret", 100),
	} {
		c, err := channel.Parse(text)
		if err == nil {
			t.Errorf("%q is read as %+v", text, c)
		} else if strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: the error tells the secret: %v", text, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"https://a/b", "slack://hook:T-B-X@webhook", "telegram://1:x@telegram?chats=1", "mailto:a@b", "smtp://u:p@h:1/?from=a@b&to=c@d", "mattermost://h/t/c"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := channel.Parse(text)
		if err != nil {
			return
		}
		if strings.ContainsAny(c.URL+c.From+strings.Join(c.To, ""), "\r\n") {
			t.Errorf("%q puts a line break into %+v", text, c)
		}
		if c.Short() == "" || (c.Kind == channel.Mail && len(c.To) == 0) {
			t.Errorf("%q gives %+v", text, c)
		}
	})
}
