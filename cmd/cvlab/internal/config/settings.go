// Package config reads the settings files, defines the node's flags, and stores the user's login.
package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"
)

// Settings are what a machine's administrator or a user wrote down, in /etc/cvlab/cvlab.yaml or
// ~/.config/cvlab/cvlab.yaml; the user's file wins. Flags and the environment are stronger.
type Settings struct {
	ServerURL, Token, DataDir string
	Node                      NodeFlags
}

// Table has the settings of every command, and then those of a node.
func (s *Settings) Table() []Setting {
	return append([]Setting{
		{to: &s.ServerURL, Key: "server_url", Flag: "server", Variable: "CVLAB_SERVER_URL"},
		{to: &s.Token, Key: "token", Variable: "CVLAB_TOKEN"},
		{to: &s.DataDir, Key: "data_dir", Flag: "data", Variable: "CVLAB_DATA_DIR", path: true},
	}, s.Node.settings()...)
}

const systemFile = "/etc/cvlab/cvlab.yaml"

// Load reads the system's settings file and then the user's. Missing files are skipped.
func Load() (Settings, error) {
	files := []string{systemFile}
	if dir, err := os.UserConfigDir(); err == nil {
		files = append(files, filepath.Join(dir, "cvlab", "cvlab.yaml"))
	}
	return load(files...)
}

func load(files ...string) (Settings, error) {
	var s Settings
	for _, file := range files {
		text, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return s, fmt.Errorf("read settings: %w", err)
		}
		if err := yaml.Unmarshal(text, &s); err != nil {
			return s, fmt.Errorf("read settings in %s: %w", file, err)
		}
	}
	return s, nil
}
