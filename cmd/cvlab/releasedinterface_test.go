//go:build full

package main

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/root"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/server"
)

// latestRelease is the fixture that also describes its interface to programs:
//
//	commands.json  the flags of each command
//	openapi.json   the routes and fields
//
// Each of these stays, or the changelog names it under "Unreleased".
const latestRelease = "19"

// unreleasedNames returns the code spans of the English changelog's section "Unreleased".
func unreleasedNames(t *testing.T) map[string]bool {
	t.Helper()
	text, err := os.ReadFile("../../ui/docs/en/changelog.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Unreleased\n")
	section, _, _ = strings.Cut(section, "\n## ")
	names := map[string]bool{}
	for _, span := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(section, -1) {
		names[span[1]] = true
	}
	return names
}

// The changelog names a command as `PATH`, which covers its subcommands, and a flag as `--NAME`.
func TestReleasedCommandsStayOrAreInTheChangelog(t *testing.T) {
	named := unreleasedNames(t)
	tree := root.New(&cli.Env{IO: &term.IO{}})
	tree.InitDefaultHelpCmd()
	for path, flags := range decodeJSON[map[string][]string](t, releaseOf(t, latestRelease).read(t, "commands.json")) {
		words := strings.Fields(path)
		c, rest, err := tree.Find(words)
		if err != nil || len(rest) > 0 {
			gone := strings.Join(words[:min(len(words)-len(rest)+1, len(words))], " ")
			if !named[gone] {
				t.Errorf("cvlab %s is gone, and the changelog does not name `%s`", path, gone)
			}
			continue
		}
		c.InitDefaultHelpFlag()
		for _, f := range flags {
			if c.Flag(f) == nil && !named["--"+f] {
				t.Errorf("cvlab %s has lost --%s, and the changelog does not name it", path, f)
			}
		}
	}
}

// The changelog names a field as `SCHEMA.FIELD`, and a route or a schema by its path or name.
func TestReleasedAPIStaysOrIsInTheChangelog(t *testing.T) {
	document, err := server.OpenAPI("test")
	if err != nil {
		t.Fatal(err)
	}
	named := unreleasedNames(t)
	was := decodeJSON[map[string]any](t, releaseOf(t, latestRelease).read(t, "openapi.json"))
	now := decodeJSON[map[string]any](t, document)
	for _, part := range []string{"paths", "components"} {
		for _, at := range lostFromAPI([]string{part}, was[part], now[part]) {
			name := at[1]
			if part == "components" && len(at) > 2 {
				name = at[2]
			}
			if part == "components" && len(at) > 4 && at[3] == "properties" {
				name += "." + at[4]
			}
			if !named[name] {
				t.Errorf("%s is gone or has changed, and the changelog does not name `%s`", strings.Join(at, " "), name)
			}
		}
	}
}

// lostFromAPI returns the paths in an OpenAPI document at which a newer one lacks something or defines
// it differently. Lists are compared as sets.
func lostFromAPI(at []string, was, now any) (lost [][]string) {
	below := func(key string) []string { return append(slices.Clone(at), key) }
	switch was := was.(type) {
	case map[string]any:
		fields, ok := now.(map[string]any)
		if !ok {
			return [][]string{at}
		}
		for _, key := range slices.Sorted(maps.Keys(was)) {
			v := was[key]
			_, text := v.(string)
			_, list := v.([]any)
			switch {
			case text && (key == "description" || key == "summary"):
			case list && key == "required": // a field may become optional
			default:
				lost = append(lost, lostFromAPI(below(key), v, fields[key])...)
			}
		}
	case []any:
		items, _ := now.([]any)
		for _, v := range was {
			if !slices.ContainsFunc(items, func(x any) bool { return lostFromAPI(at, v, x) == nil }) {
				lost = append(lost, below(fmt.Sprint(v)))
			}
		}
	default:
		if was != now {
			return [][]string{at}
		}
	}
	return lost
}
