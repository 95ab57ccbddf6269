package docs

import (
	"bytes"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/renderer"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// The parsing budget of a text, in steps. Reading one byte costs one step.
const (
	baseSteps    = 4 << 20
	stepsPerByte = 64
	nodeSteps    = 8  // to visit a node
	callSteps    = 32 // to allocate a node, or to offer a line to a block parser
)

// budget keeps parsing linear in the length of a text. Many of goldmark's parsers search ahead or
// back, and fail without consuming anything, which is quadratic if it happens often. Each such
// search is charged, and the parsers do nothing once the budget is exhausted.
type budget struct {
	left   int
	offset int // text offset of the charge that exhausted it

	// The state of the block whose inline elements are being parsed.
	block      ast.Node
	brackets   []int               // offsets of the open brackets
	delimiters []*parser.Delimiter // possibly still unmatched
	inert      int                 // delimiters that can neither open nor close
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

// Extend implements goldmark.Extender. It installs a metered parser for CommonMark with
// strikethrough, bare links and task lists, so it must be the first extension.
func (b *budget) Extend(m goldmark.Markdown) {
	blocks := parser.DefaultBlockParsers()
	for i := range blocks {
		blocks[i].Value = meteredBlock{blocks[i].Value.(parser.BlockParser), b}
	}
	inlines := append(parser.DefaultInlineParsers(), util.Prioritized(extension.NewTaskCheckBoxParser(), 0),
		util.Prioritized(extension.NewStrikethroughParser(), 500))
	for i := range inlines {
		inlines[i].Value = meteredInline{inlines[i].Value.(parser.InlineParser), b, b.markupCost}
	}
	inlines = append(inlines, util.Prioritized(meteredInline{extension.NewLinkifyParser(), b, wordCost}, 999))
	m.SetParser(parser.NewParser(parser.WithBlockParsers(blocks...), parser.WithInlineParsers(inlines...),
		parser.WithParagraphTransformers(util.Prioritized(meteredDefinitions{b}, 100))))
	m.Renderer().AddOptions(renderer.WithNodeRenderers(util.Prioritized(extension.NewStrikethroughHTMLRenderer(), 500),
		util.Prioritized(extension.NewTaskCheckBoxHTMLRenderer(), 500)))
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
	lines := n.Lines()
	if lines.Len() == 0 {
		return
	}
	start := lines.At(0).Start
	source := bytes.TrimSpace(r.Source()[start:lines.At(lines.Len()-1).Stop])
	definitions := 0
	if bytes.HasPrefix(source, []byte("[")) {
		definitions = bytes.Count(source, []byte("]:"))
	}
	if p.budget.charge(definitions*lines.Len(), start) {
		parser.LinkReferenceParagraphTransformer.Transform(n, r, pc)
	}
}

// attempt is one call of an inline parser.
type attempt struct {
	parent        ast.Node
	line          []byte // starting at the trigger
	offset        int
	linesLeft     int
	lastDelimiter *parser.Delimiter // before the call
	result        ast.Node          // nil if the parser failed
}

// rest returns the cost of reading to the end of the block.
func (a attempt) rest() int {
	lines := a.parent.Lines()
	return lines.At(lines.Len()-1).Stop - a.offset + callSteps*a.linesLeft
}

// meteredInline charges after each call. A single call takes linear time, so the budget is exceeded
// by at most a linear amount.
type meteredInline struct {
	parser.InlineParser
	budget *budget
	cost   func(attempt) int
}

// Parse implements parser.InlineParser.
func (p meteredInline) Parse(parent ast.Node, r text.Reader, pc parser.Context) ast.Node {
	if p.budget.exhausted() {
		return nil
	}
	number, _ := r.Position()
	line, at := r.PeekLine()
	a := attempt{parent: parent, line: line, offset: at.Start, linesLeft: parent.Lines().Len() - number, lastDelimiter: pc.LastDelimiter()}
	a.result = p.InlineParser.Parse(parent, r, pc)
	p.budget.charge(p.cost(a), at.Start)
	return a.result
}

// CloseBlock implements parser.CloseBlocker.
func (p meteredInline) CloseBlock(parent ast.Node, r text.Reader, pc parser.Context) {
	if closer, ok := p.InlineParser.(parser.CloseBlocker); ok {
		closer.CloseBlock(parent, r, pc)
	}
}

// wordCost returns the cost of searching a word for a bare link or an email address.
func wordCost(a attempt) int {
	n := 1
	for n < len(a.line) && a.line[n] > ' ' && a.line[n] < 0x80 {
		n++
	}
	return 2 * n
}

// markupCost returns an upper bound on the input that a call read without consuming it.
func (b *budget) markupCost(a attempt) int {
	if b.block != a.parent {
		b.block = a.parent
		b.brackets = b.brackets[:0]
		b.delimiters = b.delimiters[:0]
		b.inert = 0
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
		return b.linkCost(a)
	case '*', '_', '~':
		if d, ok := a.result.(*parser.Delimiter); ok {
			return b.delimiterCost(d)
		}
		return len(a.line) - len(bytes.TrimLeft(a.line, string(a.line[:1])))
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
func (b *budget) linkCost(a attempt) int {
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
		title = link.Title
		inline = inline && link.Reference == nil
	case *ast.Image:
		title = link.Title
		inline = inline && link.Reference == nil
	}
	switch {
	case len(a.line) > 1 && a.line[1] == '(' && (a.result == nil || !inline):
		// No destination was found.
		steps += a.rest()
	case !inline || title != nil: // labels and titles are looked up from the block's last line
		steps += a.linesLeft * (1 + bytes.Count(title, []byte("\n")))
	}
	if a.result != nil && a.lastDelimiter != nil && a.lastDelimiter.Segment.Start > opener {
		// Emphasis in a label is resolved now.
		steps += nodeSteps * (a.parent.ChildCount() + len(b.delimiters))
	}
	return steps
}

// delimiterCost returns the cost of matching an emphasis delimiter at the end of its block. A
// closer that does not match the preceding opener may be compared with all earlier ones.
func (b *budget) delimiterCost(d *parser.Delimiter) int {
	n := len(b.delimiters)
	if n > 0 && d.CanClose {
		if last := b.delimiters[n-1]; !last.CanClose && last.CanOpen && last.Char == d.Char && last.Length == d.Length && last.CalcComsumption(d) > 0 {
			b.delimiters = b.delimiters[:n-1]
			return 0
		}
	}
	if !d.CanOpen && !d.CanClose { // as in snake_case; it stays in the parser's list
		b.inert++
		return 0
	}
	b.delimiters = append(b.delimiters, d)
	if d.CanClose {
		return nodeSteps * (n + b.inert)
	}
	return 0
}
