package credential

import (
	"regexp"
	"strings"
	"sync"
	"unicode"
)

// IsValue says whether a setting is a password, a token or the like, by its name and value. Numbers, paths, switches and names of variables
// are none, and neither are the tokens and keys that models and data sets have. What its form alone tells is for Find.
func IsValue(name, value string) bool {
	switch sure, maybe := nameSays(name); {
	case value == "":
		return false
	case sure:
		return !ordinary().MatchString(value) && (isPassword(name) || !number().MatchString(value))
	default:
		return maybe && random(value)
	}
}

// IsVariable reports whether an environment variable holds a credential. It asks less of the value
// than IsValue, because variables named like keys are seldom anything else.
func IsVariable(name, value string) bool {
	return IsValue(name, value) || len(Find(value)) > 0 ||
		IsName(name) && strings.ContainsAny(value, "0123456789") && !ordinary().MatchString(value) && !number().MatchString(value)
}

// IsName says whether a setting of that name may be a credential, depending on its value.
func IsName(name string) bool {
	sure, maybe := nameSays(name)
	return sure || maybe
}

// words splits a name such as wandb.apiKey into its words, in small letters; only the last part of a dotted one counts.
func words(name string) []string {
	name = name[strings.LastIndexByte(name, '.')+1:]
	var b strings.Builder
	last := ' '
	for _, r := range name {
		if unicode.IsUpper(r) && unicode.IsLower(last) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
		last = r
	}
	return strings.FieldsFunc(b.String(), func(r rune) bool { return r == '_' || r == '-' || r == ' ' })
}

// nameSays tells whether a setting of that name is a credential unless its value says otherwise, or may be one.
func nameSays(name string) (sure, maybe bool) {
	w := words(name)
	if len(w) == 0 {
		return false, false
	}
	last, before := w[len(w)-1], ""
	if !strings.HasSuffix(last, "ss") {
		last = strings.TrimSuffix(last, "s")
	}
	if len(w) > 1 {
		before = w[len(w)-2]
	}
	switch last {
	case "password", "passwd", "passphrase", "secret", "apikey", "pgpassword", "authtoken":
		return true, false
	case "key":
		switch before {
		case "api", "access", "secret", "private", "account", "auth", "license":
			return true, false
		}
		return false, before != ""
	case "token":
		switch before {
		case "access", "auth", "api", "refresh", "bearer", "bot":
			return true, false
		}
		return false, true
	case "auth", "authorization", "credential", "cookie", "dsn", "webhook", "pat", "login", "pass":
		return false, true
	}
	return false, false
}

func isPassword(name string) bool {
	w := words(name)
	return len(w) > 0 && strings.HasPrefix(w[len(w)-1], "pass")
}

var number = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[-+]?[0-9][0-9_.eE+-]*$`) })

// ordinary matches values that are no credentials whatever the setting is called: switches, paths, templates, names of variables, and what stands
// where a credential is to be filled in.
var ordinary = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i:^(none|null|~|true|false|yes|no|on|off|env|auto|default|required|optional|x+|\*+|\.\.\.|…|<[^>]*>|your[_ -].*|changeme|hidden_value[0-9_]*)$)` +
		`|^#|^[~.]?\.?/|^\$|\$\{|\{\{|^\{[\w.-]+\}$|^[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$|^\w+\(`)
})

// random says whether a value looks as if it was drawn: a long run of letters and digits that change places often.
func random(value string) bool {
	run, changes, last := 0, 0, 0
	for _, r := range value {
		kind := 0
		switch {
		case r >= '0' && r <= '9':
			kind = 1
		case r >= 'a' && r <= 'z':
			kind = 2
		case r >= 'A' && r <= 'Z':
			kind = 3
		}
		if kind == 0 {
			run, changes, last = 0, 0, 0
			continue
		}
		if last != 0 && kind != last {
			changes++
		}
		run, last = run+1, kind
		if run >= 16 && changes >= 5 {
			return true
		}
	}
	return false
}
