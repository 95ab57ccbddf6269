package docs

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Search returns the places of the sections whose heading has a word that starts with each of the
// given ones, in the order of the manual. English words match in every language.
func Search(l message.Language, words []string) (places []string, err error) {
	manual, err := Manual(l)
	if err != nil {
		return nil, err
	}
	for _, chapter := range manual {
		for _, page := range chapter.Pages {
			for _, n := range page.Body {
				id := n.Attributes["id"]
				if n.isHeading() && hasWords(strings.ReplaceAll(id, "-", " ")+" "+n.text(), words) {
					places = append(places, page.Topic+"#"+id)
				}
			}
		}
	}
	return places, nil
}

func hasWords(text string, words []string) bool {
	text = " " + strings.ToLower(text)
	lacks := func(word string) bool { return word == "" || !strings.Contains(text, " "+strings.ToLower(word)) }
	return !slices.ContainsFunc(words, lacks)
}

func (n Node) isHeading() bool { return slices.Contains([]string{"h1", "h2", "h3", "h4"}, n.Name) }

func (n Node) text() string {
	parts := []string{n.Text}
	for _, child := range n.Inside {
		parts = append(parts, child.text())
	}
	return strings.Join(parts, "")
}
