// Package docs contains the manual: one page per topic, in English and Korean. Every node serves
// it, and "cvlab help" prints it.
package docs

import (
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"

	"github.com/deveronica/cvlab/fsm/message"
)

//go:embed contents.json en ko pictures
var files embed.FS

// Section is a part of the table of contents: its title in each language, and its pages in order.
type Section struct {
	English string   `json:"en"`
	Korean  string   `json:"ko"`
	Topics  []string `json:"topics"`
}

// Contents returns the table of contents.
func Contents() ([]Section, error) {
	data, err := files.ReadFile("contents.json")
	if err != nil {
		return nil, fmt.Errorf("read the table of contents: %w", err)
	}
	var all []Section
	if err := json.Unmarshal(data, &all); err != nil {
		return nil, fmt.Errorf("read the table of contents: %w", err)
	}
	return all, nil
}

// Source returns the Markdown of a topic and its language. It falls back to English if there is no
// translation.
func Source(l message.Language, topic string) (string, message.Language, error) {
	if data, err := files.ReadFile(string(l) + "/" + topic + ".md"); err == nil {
		return string(data), l, nil
	}
	data, err := files.ReadFile("en/" + topic + ".md")
	if err != nil {
		return "", "", fmt.Errorf("read a page of the manual: %w", err)
	}
	return string(data), message.English, nil
}

// Pictures returns the images of all pages by name, such as "pictures/queue.png".
func Pictures() (map[string][]byte, error) {
	names, err := fs.Glob(files, "pictures/*")
	if err != nil {
		return nil, fmt.Errorf("list the images of the manual: %w", err)
	}
	all := map[string][]byte{}
	for _, name := range names {
		if all[name], err = files.ReadFile(name); err != nil {
			return nil, fmt.Errorf("read an image of the manual: %w", err)
		}
	}
	return all, nil
}
