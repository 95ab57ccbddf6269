package message

import (
	"embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// Language is one that the catalogue has.
type Language string

// The languages.
const (
	English Language = "en"
	Korean  Language = "ko"
)

// Each language has a folder with a file for each area. A code begins with the name of its file: "state.held_by" is held_by in state.json.
//
//go:embed en ko
var files embed.FS

// Catalogue makes texts of messages.
type Catalogue struct {
	// inner has the texts of messages that were arguments; nil unless it comes from ForMany.
	inner     map[Message]string
	language  Language
	templates map[string]template // by code; the area "words" has the words
}

var english = sync.OnceValue(func() *Catalogue { return read(English) })

var korean = sync.OnceValue(func() *Catalogue { return read(Korean) })

func (l Language) catalogue() *Catalogue {
	if l == Korean {
		return korean()
	}
	return english()
}

// In gives the text in a language.
func (m Message) In(l Language) string { return l.catalogue().Text(m) }

// ForMany gives a catalogue for one goroutine that says many messages with the same messages inside, such as the reasons of a long queue.
func (l Language) ForMany() *Catalogue {
	c := *l.catalogue()
	c.inner = map[Message]string{}
	return &c
}

// NewCatalogue makes a catalogue of templates by code.
func NewCatalogue(l Language, source map[string]string) *Catalogue {
	c := &Catalogue{language: l, templates: make(map[string]template, len(source))}
	for _, code := range sortedKeys(source) {
		c.templates[code] = parse(source[code])
	}
	return c
}

// Source gives the templates of a language by code, as they are written.
func Source(l Language) (map[string]string, error) {
	entries, err := files.ReadDir(string(l))
	if err != nil {
		return nil, fmt.Errorf("read catalogue: %w", err)
	}
	all := map[string]string{}
	for _, e := range entries {
		data, err := files.ReadFile(string(l) + "/" + e.Name())
		if err != nil {
			return nil, fmt.Errorf("read catalogue: %w", err)
		}
		var area map[string]string
		if err := json.Unmarshal(data, &area); err != nil {
			return nil, fmt.Errorf("read catalogue %s/%s: %w", l, e.Name(), err)
		}
		for _, code := range sortedKeys(area) {
			all[strings.TrimSuffix(e.Name(), ".json")+"."+code] = area[code]
		}
	}
	return all, nil
}

func read(l Language) *Catalogue {
	source, err := Source(l)
	if err != nil {
		source = nil // what is built in cannot be unreadable: a test reads it
	}
	return NewCatalogue(l, source)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
