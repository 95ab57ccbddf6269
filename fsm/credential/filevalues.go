package credential

import (
	"bytes"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// ValuesIn returns the secrets in a credential file, for NewMask: keys of known forms, the values of
// names such as DB_PASSWORD, and random values of any name. It omits ordinary settings.
func ValuesIn(name string, text []byte) []string {
	if bytes.IndexByte(text, 0) >= 0 { // a key store, which no program prints
		return nil
	}
	content := strings.ReplaceAll(strings.TrimPrefix(string(text), "\ufeff"), "\r\n", "\n")
	values := formsIn(content)
	entry := anyEntry()
	switch base := path.Base(name); {
	case strings.HasSuffix(base, "token"):
		values = append(values, strings.TrimSpace(content))
	case strings.HasSuffix(base, "netrc"):
		entry = netrcEntry()
	case base == ".pgpass":
		for _, m := range pgpassLine().FindAllStringSubmatch(content, -1) {
			values = append(values, m[1], strings.NewReplacer(`\:`, ":", `\\`, `\`).Replace(m[1]))
		}
	}
	for _, m := range entry.FindAllStringSubmatch(content, -1) {
		written, value := unquote(m[2])
		if keys := formsIn(value); len(keys) > 0 {
			values = append(values, keys...)
		} else if isSecretEntry(m[1], value, m[2][0] == '\'') {
			values = append(values, written, value)
		}
	}
	for line := range strings.Lines(content) { // the body of a key in another format than PEM
		if line := []byte(strings.TrimSpace(line)); base64Std.all(line) && !bytes.Contains(bytes.TrimRight(line, "="), []byte("=")) && isGenerated(line) {
			values = append(values, string(line))
		}
	}
	slices.Sort(values)
	return slices.DeleteFunc(slices.Compact(values), func(v string) bool { return !CanMask(v) })
}

func formsIn(text string) (values []string) {
	for _, f := range keysIn([]byte(text), false, func(setting) bool { return false }) {
		values = append(values, text[f.From:f.To])
	}
	return values
}

const quotedValue = `"""(?s:.*?)"""|'''(?s:.*?)'''|"(?:[^"\\]|\\.)*"|'[^']*'`

// anyEntry matches a name and its value in a shell script, INI, TOML, YAML or JSON. A value without
// quotes is the rest of its line, or one word if a comment or another assignment follows.
var anyEntry = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`([\w.-]+)["']?[ \t]*[=:][ \t]*(` + quotedValue + `|[^\s{\[]\S*(?:(?:[ \t]+[^\s#;=]+)+(?m:$))?)`)
})

var netrcEntry = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\b(password|account)\s+(` + quotedValue + `|\S+)`) })

var pgpassLine = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)^(?:(?:[^:\\\n]|\\.)*:){4}(.+)$`) })

// unquote returns a value without its quotes, as it is written and as a program receives it.
func unquote(text string) (written, value string) {
	written = text
	for _, quote := range []string{`"""`, `'''`, `"`, `'`} {
		if len(text) >= 2*len(quote) && strings.HasPrefix(text, quote) && strings.HasSuffix(text, quote) {
			written = text[len(quote) : len(text)-len(quote)]
			break
		}
	}
	if value, err := strconv.Unquote(text); err == nil && text[0] == '"' {
		return written, value
	}
	return written, written
}

var identifierBytes = setOf(lowerChars + digitChars + "_/.@")

// isSecretEntry reports whether an entry of a credential file is a secret. A literal value has no
// variables or comments.
func isSecretEntry(name, text string, literal bool) bool {
	value := []byte(text)
	if literal {
		value = bytes.TrimLeft(value, "$#")
	}
	parts := words(name)
	if len(parts) == 0 || isOrdinary(value) {
		return false
	}
	last := parts[len(parts)-1]
	sure, maybe := classifyName(name)
	switch {
	case sure, last == "pass", last == "pwd", last == "pw":
		return true
	case strings.Contains(text, "://"):
		return maybe && random(text)
	case isGenerated(value):
		return true
	}
	isColumn := identifierBytes.all(value) && (bytes.ContainsAny(value, "_/.@") || (lower.all(value) && len(value) < 16)) // as in SORT_KEY=val_loss
	isOfService := len(parts) > 1 && slices.Contains(services, parts[len(parts)-2]) && last != "login"
	isSpecialToken := bytes.IndexAny(value, "<[") == 0
	isKeyName := maybe || last == "key"
	isKeyValue := len(value) >= LeastMasked && !number().Match(value) && !isSpecialToken
	return isKeyName && isKeyValue && (isOfService || !isColumn)
}
