package server

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestReleasedRoutesStay protects third-party clients. testdata/released.txt lists the routes of
// released versions with their body types and parameters, and the fields of each type. Entries may
// be added but never removed.
func TestReleasedRoutesStay(t *testing.T) {
	data, err := OpenAPI("test")
	if err != nil {
		t.Fatal(err)
	}
	type schema struct {
		Ref        string         `json:"$ref"`
		Properties map[string]any `json:"properties"`
	}
	type body struct {
		Content map[string]struct{ Schema schema } `json:"content"`
	}
	var doc struct {
		Paths map[string]map[string]struct {
			Parameters  []struct{ Name string }
			RequestBody body
			Responses   map[string]body
		}
		Components struct{ Schemas map[string]schema }
	}
	if err := json.Unmarshal(data, &doc); err != nil {
		t.Fatal(err)
	}
	typeOf := func(b body) string {
		ref := b.Content["application/json"].Schema.Ref
		return ref[strings.LastIndexByte(ref, '/')+1:]
	}
	now := map[string][]string{}
	for path, methods := range doc.Paths {
		for method, op := range methods {
			words := []string{"in=" + typeOf(op.RequestBody)}
			for _, answer := range op.Responses {
				words = append(words, "out="+typeOf(answer))
			}
			for _, p := range op.Parameters {
				words = append(words, p.Name)
			}
			now[strings.ToUpper(method)+" "+path] = words
		}
	}
	for name, s := range doc.Components.Schemas {
		now[name] = slices.Collect(maps.Keys(s.Properties))
	}
	released, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(released)) {
		words := strings.Fields(line)
		name := words[0]
		if strings.HasPrefix(words[1], "/") { // a route: method and path
			name = strings.Join(words[:2], " ")
			words = words[1:]
		}
		have, is := now[name]
		if !is {
			t.Errorf("%s is gone", name)
			continue
		}
		for _, word := range words[1:] {
			if !slices.Contains(have, word) {
				t.Errorf("%s has lost %s", name, word)
			}
		}
	}
}
