package credential

import (
	"slices"
	"testing"
)

// The tutorial of Hydra, 5_defaults, prints a database config with the keys user and pass.
func TestKeysInConfig(t *testing.T) {
	for text, want := range map[string][]string{
		"user: ana\npass: plainword\ntimeout: 10\n":     {"plainword"},
		"user: ana\r\npass: 'plainword'\r\n":            {"plainword"},
		"user: ana\r\npass: plainword\r\n":              {"plainword"},
		`{"username": "ana", "pass": "plainword"}`:      {"plainword"},
		"api_key: " + mixed + "\nlr: 0.1\n":             {mixed},
		"pass: backward\n":                              nil,
		"user: ana\npass: ${oc.env:DB}\ntwo_pass: full": nil,
	} {
		if got := KeysInConfig([]byte(text)); !slices.Equal(got, want) {
			t.Errorf("%q has %q, want %q", text, got, want)
		}
	}
}
