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

// Language is a language that the catalog supports.
type Language string

// Values of Language.
const (
	English Language = "en"
	Korean  Language = "ko"
	// Stable is the English that programs get: JSON, piped output and stored text. It keeps the
	// released text of the messages that English has reworded.
	Stable Language = "stable"
)

// Each language has a directory with one file per area. A code starts with the name of its file:
// "state.held_by" is held_by in state.json.
//
//go:embed en ko
var files embed.FS

// stableSource holds the templates in which Stable differs from English, by code.
//
//go:embed stable.json
var stableSource []byte

// Catalogue renders messages as text.
type Catalogue struct {
	// inner caches the text of nested messages. It is nil unless the catalog comes from ForMany.
	inner     map[Message]string
	language  Language
	templates map[string]template // by code; Word values are in the area "words"
}

var english = sync.OnceValue(func() *Catalogue { return read(English) })

var korean = sync.OnceValue(func() *Catalogue { return read(Korean) })

var stable = sync.OnceValue(func() *Catalogue { return read(Stable) })

func (l Language) catalogue() *Catalogue {
	switch l {
	case Korean:
		return korean()
	case Stable:
		return stable()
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

// NewCatalogue returns a catalog of the given templates, keyed by code.
func NewCatalogue(l Language, source map[string]string) *Catalogue {
	c := &Catalogue{language: l, templates: make(map[string]template, len(source))}
	for _, code := range sortedKeys(source) {
		c.templates[code] = parse(source[code])
	}
	return c
}

// Source returns the unparsed templates of a language, keyed by code.
func Source(l Language) (map[string]string, error) {
	if l == Stable {
		return stableTemplates()
	}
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

func stableTemplates() (map[string]string, error) {
	all, err := Source(English)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(stableSource, &all); err != nil {
		return nil, fmt.Errorf("read catalogue stable.json: %w", err)
	}
	return all, nil
}

func read(l Language) *Catalogue {
	source, err := Source(l)
	if err != nil {
		source = nil // a test checks that the embedded files parse
	}
	return NewCatalogue(l, source)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
