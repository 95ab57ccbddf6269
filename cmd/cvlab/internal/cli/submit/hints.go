package submit

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// hintFiles says that --after only waits. Every run has its own directory, so a command that
// expects the other run's files would fail after the wait.
func hintFiles(ios *term.IO, request api.AddRequest) {
	if len(request.After) != 1 || len(request.Files) > 0 || request.Config != "" {
		return
	}
	name := cmp.Or(missingCheckpoint(request.Command), "model.pt")
	ios.Hint("--after copies no files. To start with the best checkpoint of that run as %s, submit with: --file %s",
		name, term.ShellLine([]string{fmt.Sprintf("%s=%d:best", name, request.After[0])}))
}

// missingCheckpoint returns the first relative path of a checkpoint in a command that does not
// exist here, or "".
func missingCheckpoint(command []string) string {
	for _, word := range command {
		name := word[strings.LastIndex(word, "=")+1:]
		isCheckpoint := slices.Contains([]string{".pt", ".pth", ".ckpt", ".safetensors"}, filepath.Ext(name))
		if !isCheckpoint || !filepath.IsLocal(name) || strings.Contains(name, " ") {
			continue
		}
		if _, err := os.Stat(name); err != nil {
			return name
		}
	}
	return ""
}

// hintSeeds shows how to sweep if a command gives several numbers to an option that takes one seed.
func hintSeeds(ios *term.IO, request api.AddRequest) {
	if seeds := severalSeeds(request.Command); seeds != "" {
		ios.Hint("This is one run, which gets all the seeds at once.\n"+
			"For one run per seed: cvlab run --set 'seed=[%s]' -- COMMAND {--seed}", seeds)
	}
}

// severalSeeds returns the comma-separated values of --seed in a command, or "" if there are fewer
// than two. A shell expands {0,1,2} to separate words.
func severalSeeds(command []string) string {
	option := regexp.MustCompile(`(?:^| )--seed[ =][\[{]?(\d+(?:(?:, ?| | --seed=)\d+)+)[\]}]?(?: |$)`)
	match := option.FindStringSubmatch(strings.Join(command, " "))
	if match == nil {
		return ""
	}
	return strings.Join(regexp.MustCompile(`\d+`).FindAllString(match[1], -1), ",")
}
