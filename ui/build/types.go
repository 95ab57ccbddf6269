//go:build full

package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/ui/server"
)

// schema is the part of JSON Schema that the API's description uses.
type schema struct {
	Ref                  string             `json:"$ref"`
	Type                 any                `json:"type"` // a name, or several
	Enum                 []string           `json:"enum"`
	AnyOf                []schema           `json:"anyOf"`
	Items                *schema            `json:"items"`
	AdditionalProperties *schema            `json:"additionalProperties"`
	Properties           map[string]*schema `json:"properties"`
	Required             []string           `json:"required"`
}

// apiTypes writes the API's types as TypeScript, so that a field that was renamed in Go fails to compile in the pages.
func apiTypes() ([]byte, error) {
	description, err := server.OpenAPI("")
	if err != nil {
		return nil, err
	}
	var doc struct {
		Components struct {
			Schemas map[string]*schema `json:"schemas"`
		} `json:"components"`
	}
	if err := json.Unmarshal(description, &doc); err != nil {
		return nil, fmt.Errorf("read the API's description: %w", err)
	}
	var b strings.Builder
	b.WriteString("// Made from the Go types of the API by go generate ./ui; do not edit.\n")
	for _, name := range slices.Sorted(maps.Keys(doc.Components.Schemas)) {
		s := doc.Components.Schemas[name]
		if s.Properties == nil {
			fmt.Fprintf(&b, "\nexport type %s = %s;\n", name, s.script())
			continue
		}
		fmt.Fprintf(&b, "\nexport interface %s {\n", name)
		for _, field := range s.fields() {
			b.WriteString("  " + field + "\n")
		}
		b.WriteString("}\n")
	}
	return []byte(b.String()), nil
}

// fields gives the lines that declare the properties of an object.
func (s *schema) fields() []string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		optional := "?"
		if slices.Contains(s.Required, name) {
			optional = ""
		}
		lines = append(lines, fmt.Sprintf("%s%s: %s;", quoted(name), optional, s.Properties[name].script()))
	}
	return lines
}

func quoted(field string) string {
	if strings.ContainsAny(field, "-.$ ") {
		return fmt.Sprintf("%q", field)
	}
	return field
}

// script gives the TypeScript type of a schema.
func (s *schema) script() string {
	switch {
	case s.Ref != "":
		return s.Ref[strings.LastIndex(s.Ref, "/")+1:]
	case len(s.AnyOf) > 0:
		var all []string
		for i := range s.AnyOf {
			all = append(all, s.AnyOf[i].script())
		}
		return strings.Join(all, " | ")
	case len(s.Enum) > 0:
		return `"` + strings.Join(s.Enum, `" | "`) + `"`
	}
	switch t := s.Type.(type) {
	case string:
		return s.plain(t)
	case []any:
		var all []string
		for _, one := range t {
			all = append(all, s.plain(fmt.Sprint(one)))
		}
		return strings.Join(all, " | ")
	}
	return "unknown"
}

func (s *schema) plain(kind string) string {
	switch kind {
	case "string", "boolean", "null":
		return kind
	case "number", "integer":
		return "number"
	case "array":
		if s.Items == nil {
			return "unknown[]"
		}
		return "Array<" + s.Items.script() + "> | null" // Go writes an empty list that was never made as null
	case "object":
		if s.Properties != nil {
			return "{ " + strings.Join(s.fields(), " ") + " }"
		}
		if s.AdditionalProperties == nil {
			return "Record<string, unknown>"
		}
		return "Record<string, " + s.AdditionalProperties.script() + ">"
	}
	return "unknown"
}
