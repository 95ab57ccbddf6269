package yamldoc

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/internal/lazyregexp"
)

var errorLine = lazyregexp.New(`^(?:yaml: )?(?:line (\d+): )?(.*)$`)

// syntaxError returns the line number of a YAML library error, or 0 if it has none, and its
// message.
func syntaxError(err error) (line int, what string) {
	m := errorLine().FindStringSubmatch(strings.ReplaceAll(err.Error(), "\n", " "))
	line, _ = strconv.Atoi(m[1])
	return line, m[2]
}

// syntaxMessage maps the library's messages for all common mistakes to message codes. An unknown
// message is passed through unchanged.
func syntaxMessage(what string) message.Message {
	if anchor, found := strings.CutPrefix(what, "unknown anchor '"); found {
		return message.New("config.yaml_unknown_anchor", "anchor", message.Clip(strings.TrimSuffix(anchor, "' referenced"), 60))
	}
	code := map[string]string{
		errSecondDocument.Error():                                      "config.yaml_second_document",
		"block sequence entries are not allowed in this context":       "config.yaml_item_not_allowed",
		"control characters are not allowed":                           "config.yaml_control_character",
		"could not find expected ':'":                                  "config.yaml_expected_colon",
		"did not find expected ',' or ']'":                             "config.yaml_expected_comma_or_bracket",
		"did not find expected ',' or '}'":                             "config.yaml_expected_comma_or_brace",
		"did not find expected '-' indicator":                          "config.yaml_expected_dash",
		"did not find expected <document start>":                       "config.yaml_expected_document_start",
		"did not find expected alphabetic or numeric character":        "config.yaml_expected_anchor_name",
		"did not find expected comment or line break":                  "config.yaml_expected_line_break",
		"did not find expected key":                                    "config.yaml_expected_key",
		"did not find expected node content":                           "config.yaml_expected_value",
		"found a tab character that violates indentation":              "config.yaml_tab",
		"found a tab character where an indentation space is expected": "config.yaml_tab",
		"found character that cannot start any token":                  "config.yaml_unexpected_character",
		"found undefined tag handle":                                   "config.yaml_unknown_tag",
		"found unexpected end of stream":                               "config.yaml_unexpected_end",
		"found unknown escape character":                               "config.yaml_unknown_escape",
		"mapping keys are not allowed in this context":                 "config.yaml_key_not_allowed",
		"mapping values are not allowed in this context":               "config.yaml_colon_not_allowed",
	}[what]
	if code == "" {
		return message.Plain(what)
	}
	return message.New(code)
}

// searchText is the maximum text length for which an error's line is located by reparsing parts of
// the text. The library often reports the line where the block starts, which may be hundreds of
// lines above the mistake.
const searchText = 64 << 10

// explain describes a YAML syntax error, its location and how to fix it.
func explain(text string, err error) Problem {
	line, what := syntaxError(err)
	p := Problem{Line: line, Message: message.New("config.invalid_yaml", "error", syntaxMessage(what))}
	lines := strings.Split(text, "\n")
	if errors.Is(err, errSecondDocument) {
		p.Hint = message.New("config.hint_second_document")
		return p
	}
	if len(text) <= searchText {
		p.Line = searchLine(lines, what)
	}
	if p.Line < 1 || p.Line > len(lines) {
		p.Line = 0
		return p
	}
	p.Column, p.Hint = adviseLine(lines[p.Line-1], what)
	return p
}

// searchLine returns the first line up to which the text fails with the same error. The parser
// reads forward, so every longer prefix fails too, and bisection finds the boundary.
func searchLine(lines []string, what string) int {
	good := 0
	bad := len(lines)
	for bad-good > 1 {
		mid := (good + bad) / 2
		if _, err := decode(strings.Join(lines[:mid], "\n") + "\n"); err != nil && strings.HasSuffix(err.Error(), what) {
			bad = mid
		} else {
			good = mid
		}
	}
	return bad
}

var (
	tabIndent   = lazyregexp.New(`^ *\t`)
	secondColon = lazyregexp.New(`^[^#]*?: .*?(: |:$)`)
	tightColon  = lazyregexp.New(`^[ -]*([A-Za-z_][A-Za-z0-9_.-]*):[^ /]`)
)

// adviseLine returns the column of the likely mistake in a line, or 0 if there is none, and a hint
// on how to fix it.
func adviseLine(line, what string) (column int, hint message.Message) {
	indent := len(line) - len(strings.TrimLeft(line, " \t"))
	switch {
	case tabIndent().MatchString(line) || (strings.Contains(what, "cannot start any token") && strings.Contains(line, "\t")):
		return 1 + utf8.RuneCountInString(line[:strings.IndexByte(line, '\t')]), message.New("config.hint_tab")
	case strings.Contains(what, "':'") && tightColon().MatchString(line):
		m := tightColon().FindStringSubmatchIndex(line)
		return m[3] + 2, message.New("config.hint_space_after_colon", "key", message.Clip(line[m[2]:m[3]], 60))
	case strings.Contains(what, "mapping values are not allowed"):
		if m := secondColon().FindStringSubmatchIndex(line); m != nil {
			return 1 + utf8.RuneCountInString(line[:m[2]]), message.New("config.hint_colon")
		}
		return indent + 1, message.New("config.hint_colon_or_indentation")
	case strings.Contains(what, "',' or ']'"), strings.Contains(what, "',' or '}'"):
		return 1 + utf8.RuneCountInString(line[:max(0, strings.LastIndexAny(line, "[{"))]), message.New("config.hint_brackets")
	case strings.Contains(what, "unexpected end of stream"):
		return 1 + utf8.RuneCountInString(line[:max(0, strings.LastIndexAny(line, `"'`))]), message.New("config.hint_quotes")
	case strings.Contains(what, "expected key"), strings.Contains(what, "'-' indicator"), strings.Contains(what, "':'"):
		return indent + 1, message.New("config.hint_indentation")
	case strings.Contains(what, "unknown anchor"), strings.Contains(what, "alphabetic or numeric character"):
		return 1 + utf8.RuneCountInString(line[:max(0, strings.IndexAny(line, "*&"))]), message.New("config.hint_anchor")
	case strings.Contains(what, "cannot start any token"):
		return 1 + utf8.RuneCountInString(line[:max(0, strings.IndexAny(line, "@%`"))]), message.New("config.hint_first_character")
	}
	return indent + 1, message.New("config.hint_line")
}
