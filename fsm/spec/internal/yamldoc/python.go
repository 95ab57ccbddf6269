package yamldoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

// cvlab-kit reads its config by PyYAML, which speaks YAML 1.1. The Go library speaks something between 1.1 and 1.2; where
// they differ on plain scalars, these patterns say what Python gets.
var (
	PyBool  = lazyregexp.New(`^(?:yes|Yes|YES|no|No|NO|true|True|TRUE|false|False|FALSE|on|On|ON|off|Off|OFF)$`)
	PyTrue  = lazyregexp.New(`^(?i:yes|true|on)$`)
	pyInt   = lazyregexp.New(`^(?:[-+]?0b[0-1_]+|[-+]?0[0-7_]+|[-+]?(?:0|[1-9][0-9_]*)|[-+]?0x[0-9a-fA-F_]+|[-+]?[1-9][0-9_]*(?::[0-5]?[0-9])+)$`)
	pyFloat = lazyregexp.New(`^(?:[-+]?[0-9][0-9_]*\.[0-9_]*(?:[eE][-+][0-9]+)?|\.[0-9][0-9_]*(?:[eE][-+][0-9]+)?|[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$`)
	PyNull  = lazyregexp.New(`^(?:~|null|Null|NULL|)$`)
	pyTime  = lazyregexp.New(`^\d{4}-\d\d?-\d\d?(?:(?:[Tt]|[ \t]+)\d\d?:\d\d:\d\d(?:\.\d*)?(?:[ \t]*(?:Z|[-+]\d\d?(?::\d\d)?))?)?$`)
)

// PythonKind is the type that PyYAML gives a scalar: str, bool, int, float, null, time, or the tag of an explicit one.
func (v *Value) PythonKind() string {
	if v.From != nil && v.From.Style&yaml.TaggedStyle != 0 {
		return v.Tag
	}
	if !v.Plain {
		return "str"
	}
	switch {
	case PyNull().MatchString(v.Text):
		return "null"
	case PyBool().MatchString(v.Text):
		return "bool"
	case pyInt().MatchString(v.Text):
		return "int"
	case pyFloat().MatchString(v.Text):
		return "float"
	case pyTime().MatchString(v.Text):
		return "time"
	}
	return "str"
}

var errNoLiteral = errors.New("it cannot be written as a Python literal")

// literal writes the value as a Python literal, which cvlab-kit takes out of a text in brackets as data.
func (v *Value) literal(b *strings.Builder) error {
	switch v.Kind {
	case yaml.SequenceNode:
		return v.literalList(b)
	case yaml.MappingNode:
		return v.literalDict(b)
	}
	switch v.PythonKind() {
	case "null", "!!null":
		b.WriteString("None")
	case "bool", "!!bool":
		b.WriteString(map[bool]string{true: "True", false: "False"}[PyTrue().MatchString(v.Text)])
	case "int", "!!int", "float", "!!float":
		return literalNumber(b, v.Text)
	case "str", "!!str", "!!python/str":
		literalText(b, v.Text)
	default:
		return errNoLiteral
	}
	return nil
}

func (v *Value) literalList(b *strings.Builder) error {
	left, right := "[", "]"
	switch v.Tag {
	case "!!seq", "!!python/list":
	case "!!python/tuple":
		left, right = "(", ")"
		if len(v.Items) == 1 {
			right = ",)"
		}
	default:
		return errNoLiteral
	}
	b.WriteString(left)
	for i, item := range v.Items {
		if i > 0 {
			b.WriteString(", ")
		}
		if err := item.literal(b); err != nil {
			return err
		}
	}
	b.WriteString(right)
	return nil
}

func (v *Value) literalDict(b *strings.Builder) error {
	if v.Tag != "!!map" {
		return errNoLiteral
	}
	b.WriteByte('{')
	for i, p := range v.Pairs {
		if i > 0 {
			b.WriteString(", ")
		}
		key := &Value{Kind: yaml.ScalarNode, Tag: p.Key.ShortTag(), Text: p.Key.Value, From: p.Key, Plain: IsPlain(p.Key)}
		if err := key.literal(b); err != nil {
			return err
		}
		b.WriteString(": ")
		if err := p.Val.literal(b); err != nil {
			return err
		}
	}
	b.WriteByte('}')
	return nil
}

// IsPlain reports whether a scalar is neither quoted nor a block.
func IsPlain(n *yaml.Node) bool {
	return n.Style&(yaml.DoubleQuotedStyle|yaml.SingleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) == 0
}

// literalNumber writes a YAML number. What Python writes differently (octals, sixty-base, not-a-number) is worked out or refused.
func literalNumber(b *strings.Builder, text string) error {
	s := strings.ReplaceAll(text, "_", "")
	bare := strings.TrimLeft(s, "+-")
	switch {
	case strings.Contains(s, ":"), strings.EqualFold(bare, ".nan"):
		return errNoLiteral
	case strings.EqualFold(bare, ".inf"):
		s = strings.TrimSuffix(s, bare) + "1e999"
	case len(bare) > 1 && bare[0] == '0' && strings.Trim(bare, "01234567") == "":
		s = strings.TrimSuffix(s, bare) + "0o" + bare[1:]
	}
	b.WriteString(s)
	return nil
}

// literalText writes a Python string in single quotes, in ASCII and without line ends, so that it fits any YAML quoting.
func literalText(b *strings.Builder, s string) {
	b.WriteByte('\'')
	for _, r := range s {
		switch {
		case r == '\'' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r < ' ' || r == 0x7f:
			b.WriteString(`\x` + hex(r, 2))
		case r < 0x7f:
			b.WriteRune(r)
		case r <= 0xffff:
			b.WriteString(`\u` + hex(r, 4))
		default:
			b.WriteString(`\U` + hex(r, 8))
		}
	}
	b.WriteByte('\'')
}

func hex(r rune, digits int) string {
	s := strconv.FormatInt(int64(r), 16)
	return strings.Repeat("0", digits-len(s)) + s
}

// JSON gives the value as people are shown it. Numbers keep the digits the user wrote where JSON can hold them; what JSON
// has no word for is given as text.
func (v *Value) JSON() json.RawMessage {
	var b bytes.Buffer
	v.writeJSON(&b)
	return b.Bytes()
}

func (v *Value) writeJSON(b *bytes.Buffer) {
	switch v.Kind {
	case yaml.SequenceNode:
		b.WriteByte('[')
		for i, item := range v.Items {
			if i > 0 {
				b.WriteByte(',')
			}
			item.writeJSON(b)
		}
		b.WriteByte(']')
	case yaml.MappingNode:
		b.WriteByte('{')
		for i, p := range v.Pairs {
			if i > 0 {
				b.WriteByte(',')
			}
			writeText(b, p.Key.Value)
			b.WriteByte(':')
			p.Val.writeJSON(b)
		}
		b.WriteByte('}')
	default:
		v.writeScalar(b)
	}
}

var jsonNumber = lazyregexp.New(`^-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?$`)

func (v *Value) writeScalar(b *bytes.Buffer) {
	switch v.Tag {
	case "!!null":
		b.WriteString("null")
		return
	case "!!bool":
		if PyBool().MatchString(v.Text) {
			b.WriteString(strconv.FormatBool(PyTrue().MatchString(v.Text)))
			return
		}
	case "!!int", "!!float":
		if n, ok := v.number(); ok && len(v.Text) <= 64 {
			switch {
			case jsonNumber().MatchString(v.Text):
				b.WriteString(v.Text)
			case n == math.Trunc(n) && math.Abs(n) < 1<<53:
				b.WriteString(strconv.FormatInt(int64(n), 10))
			default:
				b.WriteString(strconv.FormatFloat(n, 'g', -1, 64))
			}
			return
		}
	}
	writeText(b, v.Text)
}

// number gives the finite number that a scalar stands for.
func (v *Value) number() (float64, bool) {
	if !v.IsScalar() || v.Tag != "!!int" && v.Tag != "!!float" || v.From == nil {
		return 0, false
	}
	var n float64
	node := yaml.Node{Kind: yaml.ScalarNode, Tag: v.Tag, Value: v.Text}
	if err := node.Decode(&n); err != nil || math.IsInf(n, 0) || math.IsNaN(n) {
		return 0, false
	}
	return n, true
}

func writeText(b *bytes.Buffer, s string) {
	if !utf8.ValidString(s) {
		s = strings.ToValidUTF8(s, "\ufffd")
	}
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	if err := e.Encode(s); err != nil { // a string can always be encoded
		b.WriteString(`""`)
		return
	}
	b.Truncate(b.Len() - 1) // the encoder ends the line
}

// Shown is the value as a word of a command: a scalar as it was written, anything else as JSON.
func (v *Value) Shown() string {
	switch {
	case v.IsNull():
		return "null"
	case v.IsScalar():
		return v.Text
	}
	return string(v.JSON())
}

// Words returns the items of a list, or the value as a single word.
func (v *Value) Words() []string {
	if !v.IsList() {
		return []string{v.Shown()}
	}
	out := make([]string, len(v.Items))
	for i, item := range v.Items {
		out[i] = item.Shown()
	}
	return out
}

// A number to people and to YAML 1.2, with an exponent.
var exponent = lazyregexp.New(`^([-+]?)([0-9]+)?(\.[0-9]*)?[eE]([-+]?)([0-9]+)$`)

// TextNumber finds numbers that YAML 1.1 takes for text, and how to write them.
func TextNumber(v *Value) (string, bool) {
	if !v.Plain || v.PythonKind() != "str" {
		return "", false
	}
	m := exponent().FindStringSubmatch(v.Text)
	if m == nil || m[2] == "" && len(m[3]) < 2 {
		return "", false
	}
	whole, fraction, sign := m[2], m[3], m[4]
	if whole == "" {
		whole = "0"
	}
	if len(fraction) < 2 {
		fraction = ".0"
	}
	if sign == "" {
		sign = "+"
	}
	return message.Clip(m[1]+whole+fraction+"e"+sign+m[5], 40), true
}
