package message

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// template is a text with placeholders for arguments.
//
//	{name}             the argument; lists are written "a, b and c"
//	{name,} {name;}    a list written "a, b, c" or "a; b; c"
//	{name~}            a duration such as 11h25m7s, written "11h25m" or "11시간 25분"
//	{n|GPU|GPUs}       English: the first for 1, the second for other numbers
//	{name|이|가}        Korean: the first after a final consonant, the second after a vowel
//
// Any other brace is literal: "write cvlab: {gpus: 2}, not {{name}}" has one placeholder.
type template []piece

type piece struct {
	text string // literal text, if there is no argument
	name string
	// between separates the items of a list. Empty means the language's default.
	between string
	// duration reports whether the argument is formatted as a duration.
	duration bool
	// If chooses is set, the argument selects either one or other.
	chooses    bool
	one, other string
}

func parse(text string) template {
	var t template
	for text != "" {
		from, to := nextPlace(text)
		if from > 0 {
			t = append(t, piece{text: text[:from]})
		}
		if from == to {
			break
		}
		name, choice, chooses := strings.Cut(text[from+1:to-1], "|")
		p := piece{name: strings.TrimRight(name, ",;~"), chooses: chooses}
		if mark := name[len(p.name):]; mark == "~" {
			p.duration = true
		} else if mark != "" {
			p.between = mark + " "
		}
		p.one, p.other, _ = strings.Cut(choice, "|")
		t = append(t, p)
		text = text[to:]
	}
	return t
}

// nextPlace returns the start and end of the next placeholder. Both are len(text) if there is none.
func nextPlace(text string) (from, to int) {
	for from = range text {
		if text[from] != '{' {
			continue
		}
		rest := text[from+1:]
		name := len(rest) - len(strings.TrimLeft(rest, "abcdefghijklmnopqrstuvwxyz0123456789_"))
		end := strings.IndexByte(rest, '}')
		hasName := name > 0 && end >= name
		hasMark := hasName && end == name+1 && strings.IndexByte(",;~", rest[name]) >= 0
		if hasName && (strings.IndexByte("}|", rest[name]) >= 0 || hasMark) {
			return from, from + end + 2
		}
	}
	return len(text), len(text)
}

// Text renders a message. Plain text is returned unchanged.
func (c *Catalogue) Text(m Message) string {
	if m.code == "" {
		return m.rest
	}
	t, known := c.lookup(m.code)
	if !known {
		// The message comes from a newer binary.
		return strings.TrimSpace(m.code + " " + strings.TrimSuffix(m.rest, "{}"))
	}
	if m.rest == "{}" && len(t) == 1 && t[0].name == "" {
		return t[0].text
	}
	args := m.arguments()
	var b strings.Builder
	for _, p := range t {
		switch v := args[p.name]; {
		case p.name == "":
			b.WriteString(p.text)
		case p.duration:
			b.WriteString(c.duration(c.text(v, "")))
		case !p.chooses:
			b.WriteString(c.text(v, p.between))
		case c.first(v):
			b.WriteString(p.one)
		default:
			b.WriteString(p.other)
		}
	}
	return b.String()
}

// text renders an argument.
func (c *Catalogue) text(v any, between string) string {
	switch v := v.(type) {
	case nil:
		return ""
	case string:
		return v
	case Message:
		text, known := c.inner[v]
		if !known {
			text = c.Text(v)
			if c.inner != nil {
				c.inner[v] = text
			}
		}
		return text
	case Word:
		if t, known := c.lookup("words." + string(v)); known && len(t) == 1 {
			return t[0].text
		}
		return string(v)
	case Time:
		if c.clock != nil {
			return c.clock(time.Time(v))
		}
		return time.Time(v).UTC().Format("2006-01-02 15:04 MST")
	case []any:
		return c.list(v, between)
	}
	return fmt.Sprint(v)
}

// duration formats a Go duration string in the language's units. It omits units that are zero, and
// seconds from five minutes up. Any other text is returned unchanged.
func (c *Catalogue) duration(text string) string {
	units := [...]string{"h", "m", "s"}
	between := ""
	if c.language == Korean {
		units = [...]string{"시간", "분", "초"}
		between = " "
	}
	var counts [3]uint64
	rest := text
	for i, unit := range [...]string{"h", "m", "s"} {
		digits, after, found := strings.Cut(rest, unit)
		if n, err := strconv.ParseUint(digits, 10, 32); found && err == nil {
			counts[i] = n
			rest = after
		}
	}
	if text == "" || rest != "" {
		return text
	}
	if counts[0] > 0 || counts[1] >= 5 {
		counts[2] = 0
	}
	var parts []string
	for i, n := range counts {
		if n > 0 {
			parts = append(parts, strconv.FormatUint(n, 10)+units[i])
		}
	}
	return cmp.Or(strings.Join(parts, between), "0"+units[2])
}

// list renders items as "a, b and c", or joins them with between if that is set.
func (c *Catalogue) list(items []any, between string) string {
	words := make([]string, len(items))
	for i, v := range items {
		words[i] = c.text(v, "")
	}
	last := len(words) - 1
	switch {
	case between != "":
		return strings.Join(words, between)
	case c.language == Korean || last < 1:
		return strings.Join(words, ", ")
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

// first reports whether an argument takes the first of two forms.
func (c *Catalogue) first(v any) bool {
	if c.language == Korean {
		return endsInConsonant(c.text(v, ""))
	}
	if items, is := v.([]any); is {
		return len(items) == 1
	}
	n, is := v.(json.Number)
	return is && n.String() == "1"
}

// endsInConsonant reports whether the last syllable of text has a final consonant when pronounced
// in Korean. Digits are read as Korean numbers, and Latin letters by their names.
func endsInConsonant(text string) bool {
	r, _ := utf8.DecodeLastRuneInString(text)
	if r >= '가' && r <= '힣' {
		return (r-'가')%28 != 0
	}
	return strings.ContainsRune("013678lmnrLMNR", r)
}
