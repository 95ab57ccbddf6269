package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// Login is what cvlab login keeps for this user, in ~/.config/cvlab/config.yaml.
type Login struct {
	ServerURL string `yaml:"server_url"`
	// Fingerprint is the ID of the node that must answer; empty where an authority vouches for the server, or nobody can.
	Fingerprint string `yaml:"fingerprint,omitempty"`
	Token       string `yaml:"token"`
}

// LoginPath returns the file in which the user's login is stored.
func LoginPath() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the user's config directory: %w", err)
	}
	return filepath.Join(dir, "cvlab", "config.yaml"), nil
}

// LoadLogin reads what login has kept; nothing is no error.
func LoadLogin() (Login, error) {
	var l Login
	path, err := LoginPath()
	if err != nil {
		return l, nil // no home, no login: a service, for example
	}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return l, fmt.Errorf("read the login: %w", err)
	}
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(&l); err != nil {
		return l, fmt.Errorf("read the login in %s: %w\nSign in again with: cvlab login URL", path, err)
	}
	return l, nil
}

// Save writes the login where only this user reads it, as a whole or not at all.
func (l Login) Save() (string, error) {
	path, err := LoginPath()
	if err != nil {
		return "", err
	}
	text, err := yaml.Marshal(l)
	if err != nil {
		return "", fmt.Errorf("save the login: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", fmt.Errorf("save the login: %w", err)
	}
	if err := atomicfile.WriteCached(path, text, 0o600); err != nil {
		return "", fmt.Errorf("save the login: %w", err)
	}
	return path, nil
}
