package credential

import (
	"bytes"
	"encoding/base64"
	"slices"
	"strings"
)

// form is a way in which a credential is written.
type form struct {
	// marks are the strings, of at least three bytes, of which each such credential has one.
	marks   []string
	anyCase bool // the marks are in lowercase, and match any case
	// match returns the secret part of the site's text, or an empty range. It is nil for the names
	// of settings.
	match func(site) (from, to int)
}

// forms returns the tokens and keys of well-known services, the URLs and headers that contain
// credentials, and the last words of the names that classifyName recognizes.
func forms() []form {
	anyCase := func(match func(site) (int, int), marks ...string) form { return form{marks, true, match} }
	return []form{
		token("hf_", alnum, 16, nil),
		token("sk-", base64URL, 17, isUnbroken),
		token("ghp_ gho_ ghu_ ghs_ ghr_", alnum, 20, nil),
		token("github_pat_ wandb_v1_", wordBytes, 20, nil),
		token("glpat-", base64URL, 16, nil),
		token("AKIA ASIA", alnum, 16, func(body []byte) bool { return len(body) == 16 && !lower.any(body) }),
		token("xoxa- xoxb- xoxc- xoxd- xoxe- xoxo- xoxp- xoxr- xoxs-", base64URL, 10, nil),
		token("AIza", base64URL, 30, nil),
		token("npm_", alnum, 30, nil),
		token("pypi-", base64URL, 30, isUnbroken),
		token(ownPrefixes(), alnum, 20, nil),
		{marks: []string{"eyJ"}, match: webToken},
		{marks: []string{":AA"}, match: telegramToken},
		{marks: []string{"PRIVATE KEY-----"}, match: privateKeyBlock},
		{marks: []string{"://"}, match: inURL},
		anyCase(webhookPath, "hooks.slack.com/services/", "hooks.slack.com/workflows/", "discord.com/api/webhooks/", "discordapp.com/api/webhooks/"),
		anyCase(bearerToken, "bearer "),
		anyCase(basicLogin, "basic "),
		anyCase(nil, "key"),
		anyCase(nil, "token", "secret"),
		anyCase(nil, "pass", "password", "passwd", "passphrase", "pat"),
		anyCase(nil, "auth", "authorization", "credential"),
		anyCase(nil, "cookie", "dsn", "webhook", "login"),
	}
}

// ownPrefixes returns the prefixes that cvlab's own tokens can have.
func ownPrefixes() (all string) {
	for _, kind := range lowerChars {
		all += "cv" + string(kind) + "_ "
	}
	return all
}

// token returns the form of a word with one of the prefixes, and then a body of at least a number
// of bytes of a set. valid may be nil.
func token(prefixes string, set *charset, least int, valid func(body []byte) bool) form {
	return form{marks: strings.Fields(prefixes), match: func(s site) (from, to int) {
		if !startsWord(s.text, s.at) {
			return 0, 0
		}
		to = set.end(s.text, s.end)
		body := s.text[s.end:to]
		if s.isCutValue(s.end, to) || (len(body) >= least && (valid == nil || valid(body))) {
			return s.at, to
		}
		return 0, 0
	}}
}

// isCutValue reports whether the text ends in a value that is too long to show before it is known.
func (s site) isCutValue(from, to int) bool { return s.isCut(to) && to-from >= leastCut }

// isUnbroken tells a key from words that are joined by hyphens, as in the name of a model.
func isUnbroken(body []byte) bool { return alnum.longest(body) >= 12 && digits.any(body) }

// webToken matches a JSON Web Token, whose first two parts are JSON objects in base64.
func webToken(s site) (from, to int) {
	if !startsWord(s.text, s.at) {
		return 0, 0
	}
	header := base64URL.end(s.text, s.end)
	to = nameBytes.end(s.text, header)
	if s.isCutValue(s.end, to) {
		return s.at, to
	}
	if header-s.end < 10 || !bytes.HasPrefix(s.text[header:], []byte(".eyJ")) {
		return 0, 0
	}
	return s.at, len(bytes.TrimRight(s.text[:to], "."))
}

func telegramToken(s site) (from, to int) {
	from = digits.start(s.text, s.at)
	to = base64URL.end(s.text, s.end)
	if s.at-from >= 8 && (to-s.end >= 30 || s.isCut(to)) {
		return from, to
	}
	return 0, 0
}

var (
	pemLabel  = setOf(upperChars + digitChars + " ")
	notBase64 = allBut(alnumChars + "+/=")
)

// privateKeyBlock matches a private key in PEM. Its lines may be escaped, or have a logger's prefix.
func privateKeyBlock(s site) (from, to int) {
	from = pemLabel.start(s.text, s.at) - len("-----")
	if from < 0 || !bytes.HasPrefix(s.text[from:], []byte("-----BEGIN ")) {
		return 0, 0
	}
	mark := s.text[s.at:s.end]
	if n := bytes.Index(s.text[s.end:], mark); n >= 0 && bytes.HasPrefix(s.text[pemLabel.start(s.text, s.end+n):], []byte("END ")) {
		return from, s.end + n + len(mark)
	}
	// The key is cut off or only mentioned, so it ends with its last line of base64.
	const leastLine, mostPrefix = 32, 128
	to = s.end
	for at := to; at < len(s.text) && at-to < mostPrefix; {
		start := notBase64.end(s.text, at)
		at = base64Std.end(s.text, start)
		run := s.text[start:at]
		isLastLine := start-to <= len("\r\n") && len(run)%4 == 0 && bytes.IndexAny(s.text[at:min(at+1, len(s.text))], "\r\n") == 0
		if isLastLine || (len(run) >= leastLine && upper.any(run)) || s.isCutValue(start, at) {
			to = at
		}
	}
	return from, to
}

var (
	urlBytes      = allBut(spaceChars + `"'<>`)
	userBytes     = allBut(spaceChars + `"'<>/@:`)
	passwordBytes = allBut(spaceChars + `"'<>/@`)
	pathBytes     = setOf(alnumChars + "_-/")
	bearerBytes   = setOf(alnumChars + "_.~+/=-")
	// notifiers are the schemes of URLs that consist of credentials.
	notifiers = strings.Fields("slack discord telegram teams mattermost ntfy gotify pushover pushbullet matrix rocketchat smtp zulip opsgenie googlechat bark ifttt")
)

// inURL matches the password of a URL, or all of a notification address.
func inURL(s site) (from, to int) {
	scheme := s.text[alnum.start(s.text, s.at):s.at]
	if slices.ContainsFunc(notifiers, func(n string) bool { return len(n) == len(scheme) && bytes.EqualFold(scheme, []byte(n)) }) {
		return s.unlessOrdinary(s.end, urlBytes.end(s.text, s.end))
	}
	from = userBytes.end(s.text, s.end) + 1
	if len(scheme) == 0 || from > len(s.text) || s.text[from-1] != ':' {
		return 0, 0
	}
	to = passwordBytes.end(s.text, from)
	isPassword := bytes.HasPrefix(s.text[to:], []byte("@")) && !bytes.HasPrefix(s.text[to:], []byte("@sha256:")) // not an image's tag
	mayBePort := digits.end(s.text, from) >= to-1 && to-from <= len("65535.")
	if isPassword || (s.isCutValue(from, to) && !mayBePort) {
		return s.unlessOrdinary(from, to)
	}
	return 0, 0
}

func webhookPath(s site) (from, to int) { return s.unlessOrdinary(s.end, pathBytes.end(s.text, s.end)) }

func bearerToken(s site) (from, to int) {
	to = bearerBytes.end(s.text, s.end)
	body := s.text[s.end:to]
	isToken := len(body) >= 16 && (digits.any(body) || alnum.longest(body) >= 16)
	if startsWord(s.text, s.at) && (isToken || s.isCutValue(s.end, to)) {
		return s.unlessOrdinary(s.end, to)
	}
	return 0, 0
}

// basicLogin matches USER:PASSWORD in base64.
func basicLogin(s site) (from, to int) {
	to = base64Std.end(s.text, s.end)
	cut := s.isCutValue(s.end, to)
	if !startsWord(s.text, s.at) || (to-s.end < 12 && !cut) {
		return 0, 0
	}
	login, _ := base64.StdEncoding.AppendDecode(nil, s.text[s.end:to]) // what precedes an error is enough
	isText := !slices.ContainsFunc(login, func(b byte) bool { return b < ' ' || b > '~' })
	user, _, hasColon := bytes.Cut(login, []byte(":"))
	isLogin := hasColon && len(user) > 0 && urlBytes.all(user) && !cut
	beginsLogin := cut && (isText || hasColon)
	if isLogin || beginsLogin {
		return s.end, to
	}
	return 0, 0
}

func (s site) unlessOrdinary(from, to int) (int, int) {
	if isOrdinary(s.text[from:to]) {
		return 0, 0
	}
	return from, to
}
