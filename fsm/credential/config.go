package credential

import (
	"slices"
	"strings"
)

// KeysInConfig returns the secrets in a config file, for NewMask. The name pass has other meanings,
// so it counts only in a config that also names a user.
func KeysInConfig(text []byte) (values []string) {
	for _, s := range (Mask{keys: true}).find(text, false) {
		values = append(values, string(text[s.From:s.To]))
	}
	entries := anyEntry().FindAllStringSubmatch(string(text), -1)
	namesUser := func(m []string) bool { return strings.EqualFold(m[1], "user") || strings.EqualFold(m[1], "username") }
	if !slices.ContainsFunc(entries, namesUser) {
		return values
	}
	for _, m := range entries {
		if _, value := unquote(m[2]); strings.EqualFold(m[1], "pass") && !isOrdinary([]byte(value)) {
			values = append(values, value)
		}
	}
	return values
}
