package api

import (
	"strings"
	"time"
)

// SecretRequest sets the value of a secret. Without a project, the secret belongs to the caller.
type SecretRequest struct {
	Name    string `json:"name"` // variable name, such as WANDB_API_KEY
	Value   string `json:"value"`
	Project string `json:"project,omitempty"`
}

// SecretsAnswer lists secrets without their values.
type SecretsAnswer struct {
	Secrets []Secret `json:"secrets"`
}

// Secret is the metadata of a secret.
type Secret struct {
	Name string `json:"name"`
	// User is the owner of a personal secret, and Project is the project whose runs receive a
	// shared one. Only one of them is set.
	User    string    `json:"user"`
	Project string    `json:"project"`
	By      string    `json:"by"` // who set it
	SetAt   time.Time `json:"set_at"`
	// Machines is the number of machines that can open the secret. If it is 0, the secret must be
	// set again.
	Machines int `json:"machines"`
}

// The sources of a ReceivedSecret.
const (
	SecretOfUser    = "user"
	SecretOfProject = "project"
)

// ReceivedSecret names a stored secret that a run receives as an environment variable.
type ReceivedSecret struct {
	Name    string `json:"name"`
	Source  string `json:"source"`  // "user" for the submitter's own, or "project"
	Project string `json:"project"` // empty for the submitter's own
	By      string `json:"by"`      // who set it
}

// SecretsText lists received secrets with their sources, in English.
func SecretsText(secrets []ReceivedSecret) string {
	words := make([]string, len(secrets))
	for i, s := range secrets {
		words[i] = s.Name + " (your own)"
		if s.Source == SecretOfProject {
			words[i] = s.Name + " (project " + s.Project + ", set by " + s.By + ")"
		}
	}
	return strings.Join(words, ", ")
}
