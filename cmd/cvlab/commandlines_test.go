//go:build full

package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/root"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
)

// commandLine matches an invocation of cvlab in a line of shell, and captures its arguments.
var commandLine = regexp.MustCompile(`(?:^|[;&|(]|sudo|sudo -E|go run)\s*(?:[A-Z_]+=\S+\s+)*(?:\./cmd/|\./|/usr/(?:local/)?bin/)?cvlab((?: [^;&|>\n]*)?)`)

// lookupTree is shared by parallel tests. cobra modifies a tree even to look something up.
var (
	lookupMu   sync.Mutex
	lookupTree = sync.OnceValue(func() *cobra.Command {
		tree := root.New(cli.NewEnv(&term.IO{}))
		tree.InitDefaultHelpCmd()
		return tree
	})
)

// checkCommand checks that every cvlab command in a line, and its flags, exist.
func checkCommand(line string) error {
	lookupMu.Lock()
	defer lookupMu.Unlock()
	for _, found := range commandLine.FindAllStringSubmatch(line, -1) {
		words := strings.Fields(found[1])
		if i := slices.Index(words, "--"); i >= 0 {
			words = words[:i]
		}
		for i, w := range words {
			words[i] = strings.Trim(w, `()[]",.`)
		}
		cmd, rest, err := lookupTree().Find(words)
		if err == nil && !cmd.DisableFlagParsing {
			err = checkArguments(cmd, rest)
		}
		if err != nil {
			return fmt.Errorf("cvlab %s: %w", strings.Join(words, " "), err)
		}
	}
	return nil
}

var commandWord = regexp.MustCompile(`^[a-z][a-z-]*$`)

func checkArguments(cmd *cobra.Command, words []string) error {
	cmd.InitDefaultHelpFlag()
	isValue := false
	for _, w := range words {
		name, _, hasValue := strings.Cut(w, "=")
		var flag *pflag.Flag
		switch long, isLong := strings.CutPrefix(name, "--"); {
		case isLong:
			flag = cmd.Flag(long)
		case len(name) == 2 && name[0] == '-' && !isValue:
			flag = cmd.Flags().ShorthandLookup(name[1:])
		case !isValue && cmd.HasSubCommands() && commandWord.MatchString(w) && !takesWords(cmd):
			return fmt.Errorf("there is no command %s", w)
		default:
			isValue = false
			continue
		}
		if flag == nil {
			return fmt.Errorf("there is no flag %s", name)
		}
		isValue = !hasValue && flag.NoOptDefVal == ""
	}
	return nil
}

// takesWords reports whether a command with subcommands also has arguments of its own.
func takesWords(cmd *cobra.Command) bool {
	return cmd.HasParent() && strings.Contains(cmd.Use, "[")
}

func TestCheckCommand(t *testing.T) {
	for line, valid := range map[string]bool{
		"sudo cvlab machine drain gpu1 --now":  true,
		"cvlab --server gpu1 machine list":     true,
		"cvlab resumable 17 yes":               true,
		"cvlab run --gpus 1 -- a --nonsense":   true,
		"cvlab nonsense":                       false,
		"cvlab machine nonsense":               false,
		"cvlab ckpt nonsense":                  false,
		"cvlab project list --keep 1y":         false,
		"go run ./cmd/cvlab dev --nonsense":    false,
		"x=$(cvlab logs 1 -z); cvlab queue -a": false,
	} {
		if err := checkCommand(line); (err == nil) != valid {
			t.Errorf("%s: got %v, want valid = %v", line, err, valid)
		}
	}
}

// The commands that help texts and the server's messages recommend exist.
func TestRecommendedCommandsExist(t *testing.T) {
	for _, c := range allCommands(root.New(cli.NewEnv(&term.IO{}))) {
		for line := range strings.Lines(comment.ReplaceAllString(c.Long+"\n"+c.Example, "")) {
			if err := checkCommand(line); err != nil && strings.HasPrefix(line, "  ") {
				t.Errorf("help of %s: %v", c.CommandPath(), err)
			}
		}
	}
	texts, err := message.Source(message.English)
	if err != nil {
		t.Fatal(err)
	}
	// A command follows a colon and ends with the clause.
	recommended := regexp.MustCompile(`(?:run|with|there|here|it|them|one): ((?:sudo )?cvlab [^,.;)]*)`)
	for code, text := range texts {
		for _, found := range recommended.FindAllStringSubmatch(text, -1) {
			if err := checkCommand(found[1]); err != nil {
				t.Errorf("message %s: %v", code, err)
			}
		}
	}
}
