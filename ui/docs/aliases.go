package docs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// aliases maps the places of earlier manuals, such as "network" and "network#firewall", to current
// ones. Bookmarks and the help links in API responses still use them.
type aliases map[string]string

// readAliases reads aliases.json, which lists the former names of each current place.
func readAliases() (aliases, error) {
	data, err := files.ReadFile("aliases.json")
	if err != nil {
		return nil, fmt.Errorf("read the aliases of the manual: %w", err)
	}
	var former map[string][]string
	if err := json.Unmarshal(data, &former); err != nil {
		return nil, fmt.Errorf("parse the aliases of the manual: %w", err)
	}
	all := aliases{}
	for place, names := range former {
		for _, name := range names {
			if all[name] != "" {
				return nil, fmt.Errorf("the manual has the alias %s twice", name)
			}
			all[name] = place
		}
	}
	return all, nil
}

// resolve returns the current name of a place. A former topic's heading without an alias of its
// own leads where the topic does.
func (a aliases) resolve(place string) string {
	topic, _, _ := strings.Cut(place, "#")
	return cmp.Or(a[place], a[topic], place)
}

// into returns the aliases that lead into a page.
func (a aliases) into(topic string) aliases {
	found := aliases{}
	for name, place := range a {
		if place == topic || strings.HasPrefix(place, topic+"#") {
			found[name] = place
		}
	}
	return found
}
