package message

import (
	"embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Language is a language that the catalog supports.
type Language string

// Values of Language.
const (
	English Language = "en"
	Korean  Language = "ko"
)

// Each language has a directory with one file per area. A code starts with the name of its file:
// "state.held_by" is held_by in state.json.
//
//go:embed en ko
var files embed.FS

// Catalogue renders messages as text.
type Catalogue struct {
	// inner caches the text of nested messages. It is nil unless the catalog comes from ForMany.
	inner    map[Message]string
	language Language
	lookup   func(code string) (template, bool) // Word values are in the area "words"
	// clock formats Time arguments. If it is nil, they are written in UTC.
	clock func(time.Time) string
}

var english = sync.OnceValue(func() *Catalogue { return read(English) })

var korean = sync.OnceValue(func() *Catalogue { return read(Korean) })

func (l Language) catalogue() *Catalogue {
	if l == Korean {
		return korean()
	}
	return english()
}

// In returns the text of m in language l.
func (m Message) In(l Language) string { return l.catalogue().Text(m) }

// ForMany returns a catalog that caches nested messages, for rendering many similar messages such
// as the wait reasons of a long queue. It is not safe for concurrent use.
func (l Language) ForMany() *Catalogue {
	c := *l.catalogue()
	c.inner = map[Message]string{}
	return &c
}

// WithClock returns a catalog that formats Time arguments with clock.
func (l Language) WithClock(clock func(time.Time) string) *Catalogue {
	c := *l.catalogue()
	c.clock = clock
	return &c
}

// NewCatalogue returns a catalog of the given templates, keyed by code.
func NewCatalogue(l Language, source map[string]string) *Catalogue {
	templates := make(map[string]template, len(source))
	for _, code := range sortedKeys(source) {
		templates[code] = parse(source[code])
	}
	return &Catalogue{language: l, lookup: func(code string) (template, bool) {
		t, known := templates[code]
		return t, known
	}}
}

// Source returns the unparsed templates of a language, keyed by code.
func Source(l Language) (map[string]string, error) {
	entries, err := files.ReadDir(string(l))
	if err != nil {
		return nil, fmt.Errorf("read catalogue: %w", err)
	}
	all := map[string]string{}
	for _, e := range entries {
		area, err := areaSource(l, e.Name())
		if err != nil {
			return nil, err
		}
		maps.Copy(all, area)
	}
	return all, nil
}

// areaSource returns the unparsed templates of one file, keyed by code.
func areaSource(l Language, file string) (map[string]string, error) {
	data, err := files.ReadFile(string(l) + "/" + file)
	if err != nil {
		return nil, fmt.Errorf("read catalogue: %w", err)
	}
	var byName map[string]string
	if err := json.Unmarshal(data, &byName); err != nil {
		return nil, fmt.Errorf("read catalogue %s/%s: %w", l, file, err)
	}
	byCode := make(map[string]string, len(byName))
	for _, name := range sortedKeys(byName) {
		byCode[strings.TrimSuffix(file, ".json")+"."+name] = byName[name]
	}
	return byCode, nil
}

// read returns a catalog that parses each area on first use. Parsing all of them would double the
// time that a command takes to start.
func read(l Language) *Catalogue {
	entries, _ := files.ReadDir(string(l)) // a test checks that the embedded files parse
	areas := map[string]func() *Catalogue{}
	for _, e := range entries {
		areas[strings.TrimSuffix(e.Name(), ".json")] = sync.OnceValue(func() *Catalogue {
			source, _ := areaSource(l, e.Name())
			return NewCatalogue(l, source)
		})
	}
	return &Catalogue{language: l, lookup: func(code string) (template, bool) {
		name, _, _ := strings.Cut(code, ".")
		if area, known := areas[name]; known {
			return area().lookup(code)
		}
		return nil, false
	}}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
