package submit

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/pathref"
)

// bypasses match the ways to start a container without the run's docker command.
var bypasses = []string{
	`\bsudo(?: -\S+)* (?:nvidia-)?docker (?:container )?(?:run|exec|start)\b`,
	`/\S*bin/docker (?:container )?run\b`,
	`\b(?:docker|podman)[ -]compose `,
	`\bpodman (?:container )?(?:run|exec|start)\b`,
	`\bdocker\.(?:from_env|DockerClient|APIClient)\b`, // the Python SDK
}

// warnOfDocker warns if a command or its script starts a container that would not belong to the
// run.
func warnOfDocker(ios *term.IO, command submittedCommand) {
	text := strings.Join(command.words, " ")
	for _, file := range command.scripts() {
		text += "\n" + pathref.WithoutComments(head(file, maxScript))
	}
	if found := unfollowedDocker(text); found != "" {
		fmt.Fprintln(ios.Stderr, message.New("container.not_followed", "command", term.Plain(found)))
	}
}

// unfollowedDocker returns the beginning of such a command in a script, or "".
func unfollowedDocker(script string) string {
	if !strings.Contains(script, "docker") && !strings.Contains(script, "podman") {
		return ""
	}
	script = strings.Join(strings.Fields(strings.ReplaceAll(script, "\\\n", " ")), " ")
	find := func(pattern string) string { return regexp.MustCompile(pattern).FindString(script) }
	found := find(strings.Join(bypasses, "|"))
	if found == "" && find(`\bdocker (?:container )?(?:run|create)\b`) == "" { // otherwise it may enter its own
		found = find(`\bdocker (?:container )?(?:exec|start)\b`)
	}
	return strings.TrimSpace(found)
}
