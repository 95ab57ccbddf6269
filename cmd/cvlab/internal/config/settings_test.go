package config

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
)

func TestSettingsRefused(t *testing.T) {
	for name, text := range map[string]string{
		"unknown key": "servr_url: http://x\n",
		"wrong type":  "cpu_slots: many\n",
		"no YAML":     "a: [\n",
	} {
		t.Run(name, func(t *testing.T) {
			path := clitest.AtHome(t)(".config/cvlab/cvlab.yaml", text)
			_, err := Load()
			if err == nil || !strings.Contains(err.Error(), path) {
				t.Errorf("got %v, want an error that names %s", err, path)
			}
		})
	}
	t.Run("login", func(t *testing.T) {
		path := clitest.AtHome(t)(".config/cvlab/config.yaml", "tokn: x\n")
		_, err := LoadLogin()
		if err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("got %v, want an error that names %s", err, path)
		}
	})
	t.Run("empty", func(t *testing.T) {
		clitest.AtHome(t)(".config/cvlab/cvlab.yaml", "# nothing yet\n")
		if s, err := Load(); err != nil || s.ServerURL != "" {
			t.Errorf("a file of comments gives %+v, %v", s, err)
		}
	})
}
