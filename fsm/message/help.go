package message

import (
	_ "embed"
	"encoding/json"
	"strings"
	"sync"
)

//go:embed help.json
var helpSource []byte

// help maps codes to manual sections. An area's entry covers all its codes that have no entry of
// their own.
var help = sync.OnceValue(func() map[string]string {
	table := map[string]string{}
	if err := json.Unmarshal(helpSource, &table); err != nil {
		return nil // a test of the manual checks that the embedded file parses
	}
	return table
})

// Help returns the manual section that explains a message or one nested in it, such as
// "cluster#firewall", or "". The table is help.json.
func (m Message) Help() string {
	if place := help()[m.code]; place != "" {
		return place
	}
	area, _, _ := strings.Cut(m.code, ".")
	if place := help()[area]; place != "" || m.code == "" {
		return place
	}
	args := m.arguments()
	for _, name := range sortedKeys(args) {
		list, is := args[name].([]any)
		if !is {
			list = []any{args[name]}
		}
		for _, x := range list {
			if inner, is := x.(Message); is && inner.Help() != "" {
				return inner.Help()
			}
		}
	}
	return ""
}
