package yamldoc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// MaxText is the greatest length of a text in bytes.
	MaxText = 1 << 20
	// MaxNodes is the greatest number of YAML values in a config, aliases counted each time they are used. A 300-byte
	// text can stand for 10^9 values by aliases of aliases; work stops here, long before memory is gone.
	MaxNodes = 100_000
	// MaxDepth is the greatest nesting of maps and lists. What walks the tree recurses, so this bounds its stack.
	MaxDepth = 100
)

// ByteOrderMark may begin a text.
const ByteOrderMark = "\ufeff"

// Read checks a text and gives the one value that it holds, not yet expanded.
func Read(text string) (*yaml.Node, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	root, err := decode(text)
	if err != nil {
		return nil, refuse(explain(text, err))
	}
	return root, nil
}

func checkText(text string) error {
	if len(text) > MaxText {
		return refuse(Problem{
			Message: message.New("config.too_large", "size", len(text), "limit", MaxText),
			Hint:    message.New("config.hint_too_large"),
		})
	}
	// The library builds its tree before anybody can count; some 300 bytes a value would make 150 MB of a list of digits.
	if n := strings.Count(text, ",") + strings.Count(text, "\n"); n > 2*MaxNodes {
		return refuse(Problem{
			Message: message.New("config.too_many_lines", "count", n, "limit", MaxNodes),
			Hint:    message.New("config.hint_too_large"),
		})
	}
	if !utf8.ValidString(text) {
		bad := strings.IndexFunc(text, func(r rune) bool { return r == utf8.RuneError })
		for bad < len(text) && strings.HasPrefix(text[bad:], "\ufffd") { // a real U+FFFD is fine
			rest := strings.IndexFunc(text[bad+3:], func(r rune) bool { return r == utf8.RuneError })
			if rest < 0 {
				break
			}
			bad += 3 + rest
		}
		return refuse(placed(text, bad, Problem{Message: message.New("config.not_utf8"), Hint: message.New("config.hint_utf8")}))
	}
	if i := strings.IndexByte(text, 0); i >= 0 {
		return refuse(placed(text, i, Problem{Message: message.New("config.nul_byte"), Hint: message.New("config.hint_nul_byte")}))
	}
	return nil
}

var errSecondDocument = errors.New("a second document begins here")

// decode gives the value of the only document of a text; nil for a text without one.
func decode(text string) (root *yaml.Node, err error) {
	// The library gives up by panics of its own and turns those into errors; any other panic is a bug there, which must
	// not take a node of the cluster down.
	defer func() {
		if r := recover(); r != nil {
			root, err = nil, fmt.Errorf("yaml: cannot be read: %v", r)
		}
	}()
	d := yaml.NewDecoder(bytes.NewReader([]byte(text)))
	var doc, second yaml.Node
	switch err := d.Decode(&doc); {
	case errors.Is(err, io.EOF):
		return nil, nil
	case err != nil:
		return nil, err
	}
	switch err := d.Decode(&second); {
	case err == nil:
		return nil, fmt.Errorf("yaml: line %d: %w", second.Line, errSecondDocument)
	case !errors.Is(err, io.EOF):
		return nil, err
	}
	if len(doc.Content) != 1 {
		return nil, nil
	}
	return doc.Content[0], nil
}

// Load reads a text whose top level must be a map.
func Load(text string) (*Value, error) {
	node, err := Read(text)
	if err != nil {
		return nil, err
	}
	if node == nil {
		return nil, refuse(Problem{Message: message.New("config.empty"), Hint: message.New("config.hint_empty")})
	}
	root, err := resolve(node)
	if err != nil {
		return nil, err
	}
	if !root.IsMap() {
		return nil, refuse(at(node, Problem{Message: message.New("config.top_level_not_map"), Hint: message.New("config.hint_top_level")}))
	}
	return root, nil
}
