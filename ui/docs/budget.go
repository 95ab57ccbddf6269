package docs

import (
	"bytes"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/text"
	"github.com/yuin/goldmark/v2/util"
)

// The parsing budget of a text, in steps. Reading one byte costs one step.
const (
	baseSteps    = 4 << 20
	stepsPerByte = 64
	nodeSteps    = 8  // to visit a node
	callSteps    = 32 // to allocate a node, or to offer a line to a block parser
)

// budget keeps parsing linear in the length of a text. Some of goldmark's parsers search ahead or
// back, and fail without consuming anything, which is quadratic if it happens often. Each such
// search is charged, and the parsers do nothing once the budget is exhausted.
type budget struct {
	left   int
	offset int // text offset of the charge that exhausted it

	// The state of the block whose inline elements are being parsed.
	block    ast.Node
	brackets []int // offsets of the open brackets
}

func newBudget(size int) *budget { return &budget{left: baseSteps + stepsPerByte*size} }

func (b *budget) exhausted() bool { return b.left < 0 }

// charge deducts steps from the budget and reports whether there were enough.
func (b *budget) charge(steps, offset int) bool {
	if !b.exhausted() {
		b.left -= steps
		b.offset = offset
	}
	return !b.exhausted()
}

// parser returns a parser for GitHub's Markdown that charges b. It lists CommonMark's parsers with
// their default priorities, because goldmark has no other way to wrap them.
func (b *budget) parser() parser.Parser {
	block := func(p parser.BlockParser, priority int) parser.Option {
		return parser.WithBlockParsers(util.Prioritized[parser.BlockParser](meteredBlock{p, b}, priority))
	}
	inline := func(p parser.InlineParser, priority int) parser.Option {
		return parser.WithInlineParsers(util.Prioritized[parser.InlineParser](meteredInline{p, b}, priority))
	}
	return parser.New(
		parser.WithDefaultParsers(false),
		block(parser.NewSetextHeadingParser(), 100),
		block(parser.NewThematicBreakParser(), 200),
		block(parser.NewListParser(), 300),
		block(parser.NewListItemParser(), 400),
		block(parser.NewCodeBlockParser(), 500),
		block(parser.NewATXHeadingParser(), 600),
		block(parser.NewFencedCodeBlockParser(), 700),
		block(parser.NewBlockquoteParser(), 800),
		block(parser.NewHTMLBlockParser(), 900),
		block(parser.NewParagraphParser(), 1000),
		inline(parser.NewCodeSpanParser(), 100),
		inline(parser.NewLinkParser(), 200),
		inline(parser.NewAutoLinkParser(), 300),
		inline(parser.NewRawHTMLParser(), 400),
		inline(parser.NewEmphasisParser(), 500),
		parser.WithParagraphTransformers(util.Prioritized[parser.ParagraphTransformer](meteredDefinitions{b}, 100)),
		parser.WithExtensions(extension.NewGFMParser()),
	)
}

// meteredBlock charges for each line that a block parser reads. Every nesting level reads the line
// again.
type meteredBlock struct {
	parser.BlockParser
	budget *budget
}

func (p meteredBlock) charge(r text.Reader) bool {
	line, at := r.PeekLine()
	return p.budget.charge(callSteps+len(line), at.Start)
}

// Open implements parser.BlockParser.
func (p meteredBlock) Open(parent ast.Node, r text.Reader, pc parser.Context) (ast.Node, parser.State) {
	if !p.charge(r) {
		return nil, parser.NoChildren
	}
	return p.BlockParser.Open(parent, r, pc)
}

// Continue implements parser.BlockParser.
func (p meteredBlock) Continue(n ast.Node, r text.Reader, pc parser.Context) parser.State {
	if !p.charge(r) {
		return parser.Close
	}
	return p.BlockParser.Continue(n, r, pc)
}

// meteredDefinitions charges for link reference definitions. Removing one from its paragraph copies
// the list of the remaining lines.
type meteredDefinitions struct{ budget *budget }

// Transform implements parser.ParagraphTransformer.
func (p meteredDefinitions) Transform(n *ast.Paragraph, r text.Reader, pc parser.Context) {
	lines := n.Source()
	if len(lines) == 0 {
		return
	}
	start := lines[0].Start
	source := bytes.TrimSpace(r.Source()[start:lines[len(lines)-1].Stop])
	definitions := 0
	if bytes.HasPrefix(source, []byte("[")) {
		definitions = bytes.Count(source, []byte("]:"))
	}
	if p.budget.charge(definitions*len(lines), start) {
		parser.LinkReferenceParagraphTransformer.Transform(n, r, pc)
	}
}

// attempt is one call of an inline parser.
type attempt struct {
	parent    ast.BlockNode
	line      []byte // starting at the trigger
	offset    int
	linesLeft int
	result    ast.Node // nil if the parser failed
}

// rest returns the cost of reading to the end of the block.
func (a attempt) rest() int {
	lines := a.parent.Source()
	return lines[len(lines)-1].Stop - a.offset + callSteps*a.linesLeft
}

// meteredInline charges after each call. A single call takes linear time, so the budget is exceeded
// by at most a linear amount.
type meteredInline struct {
	parser.InlineParser
	budget *budget
}

// Parse implements parser.InlineParser.
func (p meteredInline) Parse(parent ast.Node, r text.Reader, pc parser.Context) ast.Node {
	if p.budget.exhausted() {
		return nil
	}
	number, _ := r.Position()
	line, at := r.PeekLine()
	block := parent.(ast.BlockNode)
	a := attempt{parent: block, line: line, offset: at.Start, linesLeft: len(block.Source()) - number}
	a.result = p.InlineParser.Parse(parent, r, pc)
	p.budget.charge(p.budget.markupCost(a, r.Source()), at.Start)
	return a.result
}

// CloseBlock implements parser.CloseBlocker.
func (p meteredInline) CloseBlock(parent ast.Node, r text.Reader, pc parser.Context) {
	if closer, ok := p.InlineParser.(parser.CloseBlocker); ok {
		closer.CloseBlock(parent, r, pc)
	}
}

// markupCost returns an upper bound on the input that a call read without consuming it.
func (b *budget) markupCost(a attempt, source []byte) int {
	if b.block != a.parent {
		b.block = a.parent
		b.brackets = b.brackets[:0]
	}
	switch a.line[0] {
	case '`':
		if _, closed := a.result.(*ast.CodeSpan); !closed {
			return a.rest()
		}
	case '<':
		if a.result == nil && len(a.line) > 1 && (util.IsAlphaNumeric(a.line[1]) || bytes.IndexByte([]byte("/!?"), a.line[1]) >= 0) {
			return tagCost(a)
		}
	case '[', '!':
		if a.result != nil {
			b.brackets = append(b.brackets, a.offset)
		}
	case ']':
		return b.linkCost(a, source)
	}
	return 0
}

// tagCost returns the cost of a < that starts neither an autolink nor HTML. A regular expression
// reads a tag up to the next unquoted angle bracket; comments and similar constructs are read to
// the end.
func tagCost(a attempt) int {
	if i := bytes.IndexAny(a.line[1:], `<>"'`); i >= 0 && util.IsAlphaNumeric(a.line[1]) && a.line[1+i] >= '<' {
		return nodeSteps * i
	}
	return nodeSteps * a.rest()
}

// linkCost returns the cost of a closing bracket.
func (b *budget) linkCost(a attempt, source []byte) int {
	if len(b.brackets) == 0 {
		return 0
	}
	opener := b.brackets[len(b.brackets)-1]
	b.brackets = b.brackets[:len(b.brackets)-1]
	steps := nodeSteps * (a.offset - opener) // the label is searched for links
	inline := len(a.line) > 1 && a.line[1] == '('
	var title []byte
	switch link := a.result.(type) {
	case *ast.Link:
		title = link.Title.Bytes(source)
		inline = inline && link.Reference == nil
	case *ast.Image:
		title = link.Title.Bytes(source)
		inline = inline && link.Reference == nil
	}
	switch {
	case len(a.line) > 1 && a.line[1] == '(' && (a.result == nil || !inline):
		// No destination was found.
		steps += a.rest()
	case !inline || len(title) > 0: // labels and titles are looked up from the block's last line
		steps += a.linesLeft * (1 + bytes.Count(title, []byte("\n")))
	}
	return steps
}
