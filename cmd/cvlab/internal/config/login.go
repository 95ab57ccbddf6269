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

// Login holds the credentials that cvlab login stores for this user in ~/.config/cvlab/config.yaml.
type Login struct {
	ServerURL string `yaml:"server_url"`
	// Fingerprint is the ID of the node that must respond. It is empty if a certificate authority
	// vouches for the server, or if the server cannot be verified.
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

// LoadLogin reads the saved login. A missing login is not an error.
func LoadLogin() (Login, error) {
	var l Login
	path, err := LoginPath()
	if err != nil {
		return l, nil // no home directory, as for a service, so no login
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

// Save atomically writes the login to a file that only this user can read.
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
