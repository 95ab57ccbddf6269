package credential

import (
	"regexp"
	"strings"
	"sync"
	"unicode"
)

// IsValue reports whether a setting is a password, token or similar, based on its name and value.
// Numbers, paths, booleans and variable names are not, and neither are the tokens and keys of
// models and datasets. Use Find for credentials that are recognizable by format alone.
func IsValue(name, value string) bool {
	switch sure, maybe := classifyName(name); {
	case value == "":
		return false
	case sure:
		return !ordinary().MatchString(value) && (isPassword(name) || !number().MatchString(value))
	default:
		return maybe && random(value)
	}
}

// IsVariable reports whether an environment variable holds a credential. It is less strict about
// the value than IsValue, because variables named like keys are rarely anything else.
func IsVariable(name, value string) bool {
	if IsValue(name, value) || len(Find(value)) > 0 {
		return true
	}
	return IsName(name) && strings.ContainsAny(value, "0123456789") && !ordinary().MatchString(value) && !number().MatchString(value)
}

// IsName reports whether a setting with this name may be a credential, depending on its value.
func IsName(name string) bool {
	sure, maybe := classifyName(name)
	return sure || maybe
}

// words splits a name such as wandb.apiKey into lowercase words. Only the last component of a
// dotted name is used.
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

// classifyName classifies a setting's name. sure means that it is a credential unless its value
// rules that out, and maybe means that it could be one.
func classifyName(name string) (sure, maybe bool) {
	w := words(name)
	if len(w) == 0 {
		return false, false
	}
	last := w[len(w)-1]
	before := ""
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

// ordinary matches values that are never credentials, regardless of the setting's name: booleans,
// paths, templates, variable names and placeholders.
var ordinary = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i:^(none|null|~|true|false|yes|no|on|off|env|auto|default|required|optional|x+|\*+|\.\.\.|…|<[^>]*>|your[_ -].*|changeme|hidden_value[0-9_]*)$)` +
		`|^#|^[~.]?\.?/|^\$|\$\{|\{\{|^\{[\w.-]+\}$|^[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$|^\w+\(`)
})

// isOrdinary is ordinary for a value of any length. It tells a path from a key in base64 that starts
// with a slash.
func isOrdinary(value []byte) bool {
	value = value[:min(len(value), maxBefore)]
	isKey := len(value) >= 40 && base64Std.all(value) && upper.any(value) && isGenerated(value)
	return !isKey && ordinary().Match(value)
}

// isGenerated is like random, but also accepts every long hexadecimal number, and rejects names
// such as EfficientNetV2B0Large.
func isGenerated(value []byte) bool {
	if len(value) >= 32 && hexBytes.all(value) && !digits.all(value) {
		return true
	}
	inWords := 0
	for at, b := range value {
		if n := lower.end(value[:min(len(value), at+16)], at+1) - at; upper[b] && n >= 3 {
			inWords += n
		}
	}
	return inWords*5 < len(value)*3 && random(string(value))
}

// random reports whether a value looks randomly generated: a long run of letters and digits that
// alternate often.
func random(value string) bool {
	run := 0
	changes := 0
	last := 0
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
			run = 0
			changes = 0
			last = 0
			continue
		}
		if last != 0 && kind != last {
			changes++
		}
		run++
		last = kind
		if run >= 16 && changes >= 5 {
			return true
		}
	}
	return false
}
