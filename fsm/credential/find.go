package credential

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Found is the location of a credential in a string.
type Found struct {
	// Name is the name of the setting, or "" if the credential was recognized by its format alone.
	Name     string
	From, To int
}

// Find returns the credentials in text, such as a command or a config's comments, recognized by
// their format or by the name they are assigned to. The results are sorted and do not overlap.
func Find(text string) []Found {
	var all []Found
	for line, at := "", 0; at < len(text); at += len(line) {
		line = text[at:]
		if end := strings.IndexByte(line, '\n'); end >= 0 {
			line = line[:end+1]
		}
		if !mayHaveCredential(line) {
			continue
		}
		if strings.Contains(line, "PRIVATE KEY-----") { // a key spans several lines
			if m := privateKeyBlock().FindStringIndex(text[at:]); m != nil && m[0] < len(line) {
				all = append(all, Found{From: at + m[0], To: at + m[1]})
				line = text[at : at+m[1]]
				continue
			}
		}
		all = appendLine(all, line, at)
	}
	return Apart(all)
}

func appendLine(all []Found, line string, at int) []Found {
	for _, m := range forms().FindAllStringSubmatchIndex(line, -1) {
		from, to := m[0], m[1]
		for group := 2; group < len(m); group += 2 { // a capture group marks the secret part
			if m[group] >= 0 {
				from, to = m[group], m[group+1]
			}
		}
		if !ordinary().MatchString(line[from:to]) {
			all = append(all, Found{From: at + from, To: at + to})
		}
	}
	for _, m := range assignment().FindAllStringSubmatchIndex(line, -1) {
		name := m[2:4]
		from := m[6]
		to := m[7]
		if name[0] < 0 {
			name = m[4:6]
		}
		if strings.IndexByte(`"'`, line[from]) >= 0 {
			from++
			to--
		}
		if name := strings.TrimLeft(line[name[0]:name[1]], "-."); IsValue(name, line[from:to]) {
			all = append(all, Found{Name: name, From: at + from, To: at + to})
		}
	}
	return all
}

// mayHaveCredential is a fast prefilter, since few lines contain a credential. Every match of the
// patterns contains one of these substrings.
func mayHaveCredential(line string) bool {
	for _, mark := range [...]string{"://", "hf_", "sk-", "gh", "glpat-", "AKIA", "ASIA", "xox", "AIza", "npm_", "pypi-", "cv", "eyJ", "wandb_v1", ":AA", ".slack.", "/webhooks/"} {
		if strings.Contains(line, mark) {
			return true
		}
	}
	line = strings.ToLower(line)
	for _, mark := range [...]string{"key", "token", "secret", "pass", "auth", "cred", "cookie", "dsn", "webhook", "pat", "login", "bearer ", "basic "} {
		if strings.Contains(line, mark) {
			return true
		}
	}
	return false
}

// Apart sorts the matches and merges overlapping ones.
func Apart(all []Found) []Found {
	slices.SortStableFunc(all, func(a, b Found) int { return cmp.Or(a.From-b.From, b.To-a.To) })
	kept := all[:0]
	for _, f := range all {
		if n := len(kept); n > 0 && f.From < kept[n-1].To {
			kept[n-1].To = max(kept[n-1].To, f.To)
			kept[n-1].Name = cmp.Or(kept[n-1].Name, f.Name)
			continue
		}
		kept = append(kept, f)
	}
	return kept
}

// forms matches the tokens and keys of well-known services, and URLs that contain credentials.
var forms = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(strings.Join([]string{
		`\bhf_[A-Za-z0-9]{16,}`, `\bsk-(?:proj-|ant-|or-)?[A-Za-z0-9_]*[0-9][A-Za-z0-9_-]{16,}`, `\bgh[pousr]_[A-Za-z0-9]{20,}`, `\bgithub_pat_\w{20,}`, `\bglpat-[\w-]{16,}`,
		`\b(?:AKIA|ASIA)[0-9A-Z]{16}\b`, `\bxox[a-z]-[\w-]{10,}`, `\bAIza[\w-]{30,}`, `\bnpm_[A-Za-z0-9]{30,}`, `\bpypi-[\w-]{30,}`, `\bcv[a-z]_[A-Za-z0-9]{20,}`,
		`\beyJ[\w-]{10,}\.eyJ[\w-]{10,}\.[\w-]+`, `\bwandb_v1_\w{20,}`, `\b[0-9]{8,10}:AA[\w-]{30,}`,
		`\b(?i:hooks\.slack\.com/(?:services|workflows)|discord(?:app)?\.com/api/webhooks)/([\w/-]+)`,
		`\b(?i:slack|discord|telegram|teams|mattermost|ntfy|gotify|pushover|pushbullet|matrix|rocketchat|smtp|zulip|opsgenie|googlechat|bark|ifttt)://([^\s"'<>]+)`,
		`\b[a-z][a-z0-9+.-]*://[^\s/:@"'<>]*:([^\s/@"'<>]+)@`,
		`\b(?i:bearer|basic) ([A-Za-z0-9_.~+/=-]{16,})`,
	}, "|"))
})

var privateKeyBlock = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----(?s:.*?)(?:-----END [A-Z0-9 ]*PRIVATE KEY-----|\z)`)
})

// assignment matches NAME=value, name: value and --name value, for the names that classifyName
// recognizes.
var assignment = sync.OnceValue(func() *regexp.Regexp {
	const (
		name  = `([\w.-]*(?i:key|token|secret|pass|auth|cred|cookie|dsn|webhook|pat|login)[\w.-]*)["']?`
		value = `("(?:[^"\\\n]|\\.)*"|'[^'\n]*'|[^\s,;&|"'(){}\[\]<>]+)`
	)
	return regexp.MustCompile(`(?:--?` + name + `[ \t]+|` + name + `(?:[ \t]*=[ \t]*|[ \t]*:[ \t]+|:))` + value)
})
