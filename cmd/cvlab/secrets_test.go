//go:build full

package main

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestSecretsOfAProjectAreListedAndRemoved(t *testing.T) {
	l := newLab(t, 1)
	m, _ := l.leader()
	if _, err := m.client().SetSecret(t.Context(), api.SecretRequest{Name: "TEAM_KEY", Value: "0123456789", Project: "연구"}); err != nil {
		t.Fatal(err)
	}
	const run, listed = "run --no-code --gpus 0 --hold --project 연구 ", "TEAM_KEY (project 연구, set by "
	for _, c := range []struct {
		args  string
		lists bool
	}{
		{run + "--dry-run -- true", true},
		{run + "-- true", true},
		{"show 1", true},
		{"secret rm TEAM_KEY --project 연구", false},
		{"show 1", false},
	} {
		stdout, stderr, code := m.cvlab(strings.Fields(c.args)...)
		if code != 0 || strings.Contains(stdout+stderr, listed) != c.lists {
			t.Errorf("cvlab %s: exit code %d\n%s%s", c.args, code, stdout, stderr)
		}
	}
}
