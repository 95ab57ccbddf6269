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
	"github.com/deveronica/cvlab/fsm/message"
)

// post is an HTTP request that delivers a notification.
type post struct {
	receiver string // one of several chats, or ""
	url      string
	body     any
	header   map[string]string
}

// Maximum message lengths of the chat services, in characters.
const (
	maxDiscord    = 2000
	maxTelegram   = 4096
	maxSlack      = 4000 // Slack truncates longer messages
	maxMattermost = 16383
	maxTeams      = 4000 // a card is limited to 28 kB
)

// posts returns the requests to send to a channel. Names and output lines are user-controlled, so
// they are escaped and cannot cause mentions or formatting in a chat.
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
			// Suppress link previews.
			"content": chatText(c, markdownEscape, maxDiscord), "allowed_mentions": map[string]any{"parse": []string{}}, "flags": 4,
		}}}
	case channel.Mattermost:
		body := map[string]any{"text": chatText(c, markdownEscape, maxMattermost)}
		if len(to.To) > 0 {
			body["channel"] = to.To[0]
		}
		return []post{{url: to.URL, body: body}}
	case channel.Teams:
		return []post{{url: to.URL, body: teamsMessage(c), header: map[string]string{"Webhook-Id": c.ID}}}
	case channel.Telegram:
		var all []post
		for _, chat := range to.To {
			all = append(all, post{receiver: chat, url: to.URL, body: map[string]any{
				"chat_id": chat, "text": chatText(c, noMention, maxTelegram), "link_preview_options": map[string]any{"is_disabled": true},
			}})
		}
		return all
	}
	return []post{{url: to.URL, body: c, header: map[string]string{"Webhook-Id": c.ID}}}
}

// teamsMessage returns a message with an Adaptive Card, whose text runs are not parsed as Markdown.
// It also has the fields of a plain webhook, because any Power Automate flow has such a URL.
func teamsMessage(c Content) any {
	type object = map[string]any
	line := func(text, weight string) object {
		return object{"type": "RichTextBlock", "spacing": "None", "inlines": []object{{"type": "TextRun", "text": text, "weight": weight}}}
	}
	body := []object{line(message.Clip(c.Title, maxTeams/4), "Bolder")}
	for text := range strings.FieldsFuncSeq(message.Clip(c.Text, maxTeams), func(r rune) bool { return r == '\n' }) {
		body = append(body, line(text, "Default"))
	}
	card := object{"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.2", "body": body[:min(len(body), maxTeamsLines)]}
	if c.URL != "" {
		card["actions"] = []object{{"type": "Action.OpenUrl", "title": "cvlab", "url": c.URL}}
	}
	return struct {
		Content
		Type        string   `json:"type"`
		Attachments []object `json:"attachments"`
	}{c, "message", []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}}
}

// maxTeamsLines keeps the markup of a card with many short lines within its size limit.
const maxTeamsLines = 100

// chatText combines the title, text and URL into one message that fits the chat's length limit.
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

// noMention inserts a zero-width space after each @ to prevent mentions.
func noMention(s string) string { return strings.ReplaceAll(s, "@", "@\u200b") }

// slackEscape escapes text so that Slack does not interpret <!channel> or links.
func slackEscape(s string) string {
	return noMention(strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(s))
}

// markdownEscape escapes text so that Discord and Mattermost do not format it.
func markdownEscape(s string) string {
	var b strings.Builder
	begins := true
	for _, r := range s {
		if strings.ContainsRune("\\`*_{}[]<>#|~:!", r) || (begins && strings.ContainsRune("-+=", r)) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
		begins = r == '\n' || (begins && r == ' ')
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
