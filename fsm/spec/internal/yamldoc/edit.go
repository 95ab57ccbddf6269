package yamldoc

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/deveronica/cvlab/fsm/spec/internal/usertext"
)

// Piece is text that can stand as a value in a config.
type Piece struct {
	Text string
	// own pieces begin on a line of their own, indent columns from its beginning: block maps and block lists.
	own    bool
	indent int
	// header pieces are texts whose first line ends in | or > and may carry a comment.
	header bool
}

// ReplaceValue writes a piece in place of a pair's value.
func (s *Source) ReplaceValue(p *Pair, with Piece) ([]usertext.Edit, bool) {
	if p.merged || p.Val.At == nil {
		return nil, false
	}
	colon := s.afterColon(p.Key)
	from, to := s.Start(p.Val.At), s.pairEnd(p.Key, p.Val.At)
	if to <= colon { // nothing stands there
		from, to = colon, colon
		with.Text = " " + with.Text
	}
	if from < colon || to < from {
		return nil, false
	}
	below := strings.ContainsAny(s.text[colon:from], "\n\r")
	if block := p.Val.At.Kind&(yaml.SequenceNode|yaml.MappingNode) != 0 && p.Val.At.Style&yaml.FlowStyle == 0; !below || !block {
		return []usertext.Edit{{From: from, To: to, Text: with.Text}}, !with.own
	}
	begin := s.lineStart(from)
	if strings.Trim(s.text[begin:from], " ") != "" {
		return nil, false
	}
	end, ok := s.restOfLine(to)
	if !ok {
		return nil, false
	}
	eol := s.text[s.lineStop(to):end]
	first, rest, more := strings.Cut(with.Text, "\n")
	switch {
	case with.own:
		return []usertext.Edit{{From: begin, To: end, Text: strings.Repeat(" ", with.indent) + with.Text + eol}}, true
	case more && with.header:
		return []usertext.Edit{{From: colon, To: colon, Text: " " + strings.TrimSuffix(first, "\r")}, {From: begin, To: end, Text: rest + eol}}, true
	case more: // a comment may stand behind the colon, which must not cut the text in two
		return []usertext.Edit{{From: begin, To: end, Text: strings.Repeat(" ", s.column(s.Start(p.Key))+2) + with.Text + eol}}, true
	}
	return []usertext.Edit{{From: colon, To: colon, Text: " " + with.Text}, {From: begin, To: end, Text: ""}}, true
}

// restOfLine goes on over blanks and a comment to where the next line begins; false when something else stands there.
func (s *Source) restOfLine(i int) (int, bool) {
	stop := s.lineStop(i)
	rest := strings.TrimLeft(s.text[min(i, stop):stop], " \t")
	if rest != "" && rest[0] != '#' {
		return 0, false
	}
	return s.nextLine(i), true
}

// RemovePair takes a pair out of the map that it stands in.
func (s *Source) RemovePair(m *Value, p *Pair) ([]usertext.Edit, bool) {
	if p.merged || p.Val.At == nil || m.At == nil || m.At.Kind != yaml.MappingNode {
		return nil, false
	}
	from, to := s.Start(p.Key), s.pairEnd(p.Key, p.Val.At)
	if m.At.Style&yaml.FlowStyle != 0 {
		return s.removeFlowPair(m, p, from, to)
	}
	begin := s.lineStart(from)
	if strings.Trim(s.text[begin:from], " ") != "" {
		return nil, false
	}
	end, ok := s.restOfLine(to)
	if !ok {
		return nil, false
	}
	// Comments that follow further to the right belong to what is taken out.
	column := s.column(from)
	for end < len(s.text) {
		line := s.text[end:s.lineStop(end)]
		text := strings.TrimLeft(line, " ")
		if !strings.HasPrefix(text, "#") || len(line)-len(text) <= column {
			break
		}
		end = s.nextLine(end)
	}
	return []usertext.Edit{{From: begin, To: end, Text: ""}}, true
}

// removeFlowPair takes the comma along: the one after the pair, or for the last pair the one before it.
func (s *Source) removeFlowPair(m *Value, p *Pair, from, to int) ([]usertext.Edit, bool) {
	if next := s.skipSpace(to); next < len(s.text) && s.text[next] == ',' {
		next = s.skipSpace(next + 1)
		return []usertext.Edit{{From: from, To: next, Text: ""}}, true
	}
	i := slices.Index(m.At.Content, p.Key)
	if i < 2 {
		return []usertext.Edit{{From: from, To: to, Text: ""}}, true
	}
	return []usertext.Edit{{From: s.pairEnd(m.At.Content[i-2], m.At.Content[i-1]), To: to, Text: ""}}, true
}

// PieceOf cuts a value out of the text, to be put elsewhere. With kit, lists inside it become texts that cvlab-kit reads as
// data; handed on as lists they would be swept once more.
func (s *Source) PieceOf(v *Value, kit bool) (Piece, bool) {
	if v.At == nil {
		return Piece{Text: v.Text}, v.From == nil && v.IsScalar() && v.Plain // a search has made it
	}
	from, to := s.Start(v.At), s.End(v.At)
	if v.IsNull() && v.Text == "" {
		return Piece{Text: "null"}, v.At.Anchor == "" && v.At.Kind == yaml.ScalarNode && v.At.Style&yaml.TaggedStyle == 0
	}
	if from >= to {
		return Piece{}, false
	}
	var edits []usertext.Edit
	if kit && !s.quoteLists(v, &edits) {
		return Piece{}, false
	}
	for i := range edits {
		edits[i].From -= from
		edits[i].To -= from
		if edits[i].From < 0 {
			return Piece{}, false
		}
	}
	text, ok := usertext.ApplyEdits(s.text[from:to], edits)
	if !ok {
		return Piece{}, false
	}
	out := Piece{Text: text, header: v.At.Kind == yaml.ScalarNode && v.At.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0}
	switch n := v.At; {
	case kit && v.IsList() || n.Kind == yaml.ScalarNode || n.Kind == yaml.AliasNode:
	case n.Style&yaml.FlowStyle == 0:
		out.own, out.indent = true, s.column(from)
	case n.Kind == yaml.MappingNode && s.text[to-1] != '}':
		out.Text = "{" + text + "}"
	}
	return out, true
}

func (s *Source) quoteLists(v *Value, edits *[]usertext.Edit) bool {
	switch {
	case v.IsList():
		if v.At == nil {
			return false
		}
		quoted, err := v.quoted()
		if err != nil {
			return false
		}
		*edits = append(*edits, usertext.Edit{From: s.Start(v.At), To: s.End(v.At), Text: DoubleQuoted(quoted.Text)})
	case v.IsMap():
		for _, p := range v.Pairs {
			if !s.quoteLists(p.Val, edits) {
				return false
			}
		}
	}
	return true
}

// quoted gives a list as the text that cvlab-kit takes for a list that is data.
func (v *Value) quoted() (*Value, error) {
	var b strings.Builder
	if err := v.literal(&b); err != nil {
		return nil, err
	}
	return &Value{Kind: yaml.ScalarNode, Tag: "!!str", Text: b.String()}, nil
}

// DoubleQuoted writes printable ASCII as a YAML text in double quotes.
func DoubleQuoted(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}
