package trainer

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"
)

// pyFloat writes a number as Python's repr does, since what cvlab-kit writes is read by tools that expect that.
func pyFloat(f float64) string {
	switch {
	case math.IsNaN(f):
		return "nan"
	case math.IsInf(f, 0):
		return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'f', -1, 64), "+"))
	case f != 0 && (math.Abs(f) < 1e-4 || math.Abs(f) >= 1e16):
		return strconv.FormatFloat(f, 'e', -1, 64)
	}
	s := strconv.FormatFloat(f, 'f', -1, 64)
	if !strings.Contains(s, ".") {
		s += ".0"
	}
	return s
}

// pyText writes a config value as Python's str does.
func pyText(v any) string {
	switch v := v.(type) {
	case nil:
		return "None"
	case bool:
		if v {
			return "True"
		}
		return "False"
	case float64:
		return pyFloat(v)
	case []any:
		parts := make([]string, len(v))
		for i, e := range v {
			parts[i] = pyText(e)
		}
		return "[" + strings.Join(parts, ", ") + "]"
	}
	return fmt.Sprint(v)
}

// call is a component value of a config: `adam`, or `adam(lr=0.001, betas=(0.9, 0.999))`.
type call struct {
	name string
	args map[string]any
}

var callName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`) })

// parseCall reads a component value. Arguments must have names: cvlab-kit drops the others without a word, which nobody wants.
func parseCall(s string) (call, error) {
	s = strings.TrimSpace(s)
	name, rest, open := strings.Cut(s, "(")
	c := call{name: strings.TrimSpace(name), args: map[string]any{}}
	if !callName().MatchString(c.name) {
		return call{}, fmt.Errorf("'%s' is not a name or name(key=value)", s)
	}
	if !open {
		return c, nil
	}
	inner, closed := strings.CutSuffix(rest, ")")
	if !closed {
		return call{}, fmt.Errorf("'%s' is missing its closing bracket", s)
	}
	parts, err := splitList(inner)
	if err != nil {
		return call{}, fmt.Errorf("'%s': %w", s, err)
	}
	for _, part := range parts {
		key, value, named := strings.Cut(part, "=")
		key = strings.TrimSpace(key)
		if !named || !callName().MatchString(key) {
			return call{}, fmt.Errorf("'%s': argument '%s' needs a name, as in lr=0.001", s, strings.TrimSpace(part))
		}
		if c.args[key], err = literal(value); err != nil {
			return call{}, fmt.Errorf("'%s': %w", s, err)
		}
	}
	return c, nil
}

// splitList cuts at the commas that stand outside brackets and quotes. A last empty part is dropped, as Python does.
func splitList(s string) ([]string, error) {
	var parts []string
	depth, quote, from := 0, rune(0), 0
	for i, r := range s {
		switch {
		case quote != 0:
			if r == quote {
				quote = 0
			}
		case r == '\'' || r == '"':
			quote = r
		case strings.ContainsRune("([{", r):
			depth++
		case strings.ContainsRune(")]}", r):
			depth--
		case r == ',' && depth == 0:
			parts, from = append(parts, s[from:i]), i+1
		}
		if depth < 0 {
			break
		}
	}
	if depth != 0 || quote != 0 {
		return nil, fmt.Errorf("brackets or quotes do not match")
	}
	if strings.TrimSpace(s[from:]) != "" {
		parts = append(parts, s[from:])
	}
	return parts, nil
}

// literal reads a Python literal; a bare word is text, as in cvlab-kit. YAML has the same ones, but for None and the brackets of tuples.
func literal(s string) (any, error) {
	s = strings.TrimSpace(s)
	switch {
	case s == "":
		return nil, errors.New("a value is missing")
	case s == "None":
		return nil, nil
	case s[0] == '(' || s[0] == '[':
		s = strings.NewReplacer("(", "[", ")", "]").Replace(s)
	}
	var v any
	if yaml.Unmarshal([]byte(s), &v) != nil {
		return s, nil
	}
	return v, nil
}
