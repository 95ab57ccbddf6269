package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm/channel"
)

// post is one request that hands a notification over.
type post struct {
	url    string
	body   any
	header map[string]string
}

// Most characters of a text that the chats take.
const (
	maxDiscord    = 2000
	maxTelegram   = 4096
	maxSlack      = 4000 // longer ones are cut there
	maxMattermost = 16383
)

// posts gives what a channel is sent. People choose names and print lines, so their text must stay text: in a chat it mentions nobody and
// formats nothing.
func posts(to channel.Channel, c Content) []post {
	switch to.Kind {
	case channel.Slack:
		body := map[string]any{"text": chatText(c, slackEscape, maxSlack), "mrkdwn": false, "unfurl_links": false}
		p := post{url: to.URL, body: body}
		if to.Token != "" {
			body["channel"] = to.To[0]
			p.header = map[string]string{"Authorization": "Bearer " + to.Token}
		}
		return []post{p}
	case channel.Discord:
		return []post{{url: to.URL, body: map[string]any{
			"content": chatText(c, markdownEscape, maxDiscord), "allowed_mentions": map[string]any{"parse": []string{}}, "flags": 4, // no previews of links
		}}}
	case channel.Mattermost:
		body := map[string]any{"text": chatText(c, markdownEscape, maxMattermost)}
		if len(to.To) > 0 {
			body["channel"] = to.To[0]
		}
		return []post{{url: to.URL, body: body}}
	case channel.Telegram:
		var all []post
		for _, chat := range to.To {
			all = append(all, post{url: to.URL, body: map[string]any{
				"chat_id": chat, "text": chatText(c, noMention, maxTelegram), "link_preview_options": map[string]any{"is_disabled": true},
			}})
		}
		return all
	}
	return []post{{url: to.URL, body: c, header: map[string]string{"Webhook-Id": c.ID}}}
}

// chatText writes the title, the text and the address of the page as one text that a chat takes.
func chatText(c Content, escape func(string) string, most int) string {
	text := escape(c.Title)
	if c.Text != "" {
		text += "\n" + escape(c.Text)
	}
	most -= len(c.URL) + 2
	if utf8.RuneCountInString(text) > most {
		text = string([]rune(text)[:most-1]) + "…"
	}
	if c.URL != "" {
		text += "\n" + c.URL
	}
	return text
}

// noMention puts an invisible space behind each @, so that it names nobody.
func noMention(s string) string { return strings.ReplaceAll(s, "@", "@\u200b") }

// slackEscape keeps <!channel> and links from being made.
func slackEscape(s string) string {
	return noMention(strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(s))
}

// markdownEscape keeps a text from being formatted as Discord and Mattermost do.
func markdownEscape(s string) string {
	var b strings.Builder
	begins := true
	for _, r := range s {
		if strings.ContainsRune("\\`*_{}[]<>#|~:!", r) || begins && strings.ContainsRune("-+=", r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
		begins = r == '\n' || begins && r == ' '
	}
	return noMention(b.String())
}

func (p post) request(ctx context.Context) (*http.Request, error) {
	data, err := json.Marshal(p.body)
	if err != nil {
		return nil, fmt.Errorf("write notification: %w", err)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, p.url, bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("write notification: %w", err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "cvlab")
	for name, value := range p.header { // any order
		r.Header.Set(name, value)
	}
	return r, nil
}
