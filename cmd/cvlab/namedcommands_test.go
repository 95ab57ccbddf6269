//go:build full

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/root"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/docs"
)

// namedCommand matches "cvlab" with the words that follow it. In Korean text, those are a command
// rather than the rest of a sentence. An English text has the commands of its translation.
var namedCommand = regexp.MustCompile(`(?:^|[^\w./-])cvlab((?: (?:--)?[a-z][a-z#-]*)+)`)

// markedCommand matches a command in English text or in code: at the start of a string, or after a
// colon or an opening parenthesis.
var markedCommand = regexp.MustCompile("(?:`|: |\\()cvlab((?: (?:--)?[a-z][a-z#-]*)+)")

// proseVerbs follow "cvlab" in sentences.
var proseVerbs = strings.Fields("is has was can cannot could did does keeps runs on at")

func TestTextsNameOnlyExistingCommands(t *testing.T) {
	tree := root.New(&cli.Env{IO: &term.IO{}})
	tree.InitDefaultHelpCmd()
	count := 0
	check := func(where, text string, pattern *regexp.Regexp) {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			words := strings.Fields(match[1])
			if slices.Contains(proseVerbs, words[0]) {
				continue
			}
			count++
			end := slices.IndexFunc(append(words, "--"), func(w string) bool { return strings.HasPrefix(w, "--") })
			c, rest, _ := tree.Find(words[:end])
			switch {
			case c.Name() == "help" && len(rest) > 0:
				if _, err := docs.Read(message.English, rest[0]); err != nil {
					t.Errorf("%s names cvlab%s: %v", where, match[1], err)
				}
			case len(rest) > 0 && strings.Contains(c.Use, " COMMAND"):
				t.Errorf("%s names cvlab%s, which does not exist", where, match[1])
			case end < len(words) && c.Flag(words[end][2:]) == nil && !c.DisableFlagParsing:
				t.Errorf("%s names cvlab%s, which has no such flag", where, match[1])
			}
		}
	}
	for _, dir := range []string{"../../fsm/message", "../../ui/src"} {
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			isText := slices.Contains([]string{".json", ".ts", ".tsx"}, filepath.Ext(path)) && !strings.Contains(path, ".gen.")
			if err != nil || d.IsDir() || !isText {
				return err
			}
			text, err := os.ReadFile(path)
			pattern := markedCommand
			if filepath.Base(filepath.Dir(path)) == "ko" {
				pattern = namedCommand
			}
			check(path, string(text), pattern)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if count < 200 {
		t.Errorf("found only %d commands", count)
	}
}
