package accounts

import (
	"os"
	"strings"

	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// machineVariables returns the variables that pam_env gives every login on this machine.
func machineVariables() map[string]string {
	text, _ := os.ReadFile("/etc/environment") // the file is optional
	return parseVariables(string(text))
}

// parseVariables reads NAME=value lines as pam_env does: nothing is expanded, and # starts a
// comment even inside quotes.
func parseVariables(text string) map[string]string {
	env := map[string]string{}
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", "")) {
		line, _, _ = strings.Cut(line, "#")
		name, value, found := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		if !found || !hook.IsShellName(name) || daemonsOwn(name) || strings.ContainsRune(value, 0) {
			continue
		}
		if strings.IndexAny(value, `"'`) == 0 {
			value = strings.TrimSuffix(value[1:], value[:1])
		}
		env[name] = value
	}
	return env
}
