package docs

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/renderer"
	"github.com/yuin/goldmark/v2/renderer/html"
)

// Document is user-written Markdown. Its links and images have user-supplied URLs, so the caller
// must validate them.
type Document struct {
	// Body has the element ["block", {"index": "0"}] in place of each of Blocks. Images and
	// top-level elements have the attribute data-line.
	Body   []Node
	Blocks []Block
}

// Block is a fenced code block that the caller renders itself.
type Block struct {
	Language string
	// Line is the 1-based line number of the opening fence.
	Line int
	Text string
}

// TooComplexError reports the line at which a text exceeds the limits of ReadUserText.
type TooComplexError struct{ Line int }

func (e *TooComplexError) Error() string { return fmt.Sprintf("line %d is too complex", e.Line) }

// These limits keep a short text from costing much time or memory.
const (
	maxDepth = 40
	maxCells = 100_000
	// maxEscapedPipes limits \| in table cells with code, because the parser compares each with all
	// others.
	maxEscapedPipes = 2000
	// maxLinkBytes limits the total size of all links, because each reference repeats its target
	// URL.
	maxLinkBytes = 4 << 20
)

// ReadUserText parses Markdown as GitHub does, but treats HTML as text. Fenced code in a language
// for which isBlock returns true becomes a Block.
func ReadUserText(source string, isBlock func(language string) bool) (Document, error) {
	if line := costlyLine(source); line > 0 {
		return Document{}, &TooComplexError{Line: line}
	}
	data := []byte(source)
	work := newBudget(len(data))
	root := work.parser().Parse(data)
	if work.exhausted() {
		return Document{}, &TooComplexError{Line: 1 + bytes.Count(data[:work.offset], []byte("\n"))}
	}
	u := userText{source: data, isBlock: isBlock, line: 1}
	if err := u.prepare(root, 0); err != nil {
		return Document{}, err
	}
	for _, h := range headingsOf(root, data) {
		setAttribute(h.node, "id", HeadingPrefix+h.id)
	}
	var out bytes.Buffer
	r := newRenderer(html.WithNodeRenderer(ast.KindThematicBreak, html.NodeRendererFunc(renderBreak)))
	if err := r.Render(&out, data, root); err != nil {
		return Document{}, fmt.Errorf("render Markdown: %w", err)
	}
	d := xml.NewDecoder(io.MultiReader(strings.NewReader("<page>"), bytes.NewReader(bytes.Map(xmlRune, out.Bytes())), strings.NewReader("</page>")))
	if _, err := d.Token(); err != nil {
		return Document{}, fmt.Errorf("read rendered Markdown: %w", err)
	}
	body, err := elements(d, func(address string) string { return address })
	if err != nil {
		return Document{}, fmt.Errorf("read rendered Markdown: %w", err)
	}
	return Document{Body: body, Blocks: u.blocks}, nil
}

// HeadingPrefix prefixes the IDs of a user's headings, so that they cannot collide with IDs of the
// surrounding page.
const HeadingPrefix = "section-"

// xmlRune replaces the characters that XML does not allow.
func xmlRune(r rune) rune {
	isControl := r < ' ' && r != '\t' && r != '\n' && r != '\r'
	if isControl || r == 0xFFFE || r == 0xFFFF {
		return '\uFFFD'
	}
	return r
}

// costlyLine returns the line at which tables become too large, or 0. The table parser pads short
// rows with cells, and a budget cannot interrupt it.
func costlyLine(source string) int {
	number := 0
	columns := 0
	cells := 0
	pipes := 0
	ticks := 0
	previous := ""
	count := func(line string) {
		if strings.Contains(line, "`") && strings.Contains(line, `\|`) {
			pipes += strings.Count(line, `\|`)
			ticks += strings.Count(line, "`")
		}
	}
	for line := range strings.Lines(source) {
		number++
		switch {
		case strings.Trim(line, " \t\r\n") == "":
			columns = 0
		case strings.Trim(line, " \t\r\n\v\f>|-:") == "" && strings.Contains(line, "-"):
			columns = max(columns, strings.Count(line, "|")+1)
			count(previous) // the header
		}
		previous = line
		if columns > 0 {
			count(line)
		}
		cells += columns
		if cells > maxCells || pipes*ticks > 2*maxEscapedPipes*maxEscapedPipes {
			return number
		}
	}
	return 0
}

// userText is the state of one walk over a parsed text.
type userText struct {
	source       []byte
	isBlock      func(string) bool
	blocks       []Block
	linkBytes    int
	offset, line int
}

// lineOf returns the line number of a node. The walk moves forward through the text, so counting
// resumes from the previous node.
func (u *userText) lineOf(n ast.Node) int {
	if at := min(n.Pos(), len(u.source)); at > u.offset {
		u.line += bytes.Count(u.source[u.offset:at], []byte("\n"))
		u.offset = at
	}
	return u.line
}

// prepare checks the limits, extracts the blocks, and records the line numbers of elements.
func (u *userText) prepare(parent ast.Node, depth int) error {
	for n := parent.FirstChild(); n != nil; n = n.NextSibling() {
		line := u.lineOf(n)
		if depth == 0 || n.Kind() == ast.KindImage {
			setAttribute(n, "data-line", strconv.Itoa(line))
		}
		switch x := n.(type) {
		case *ast.Link:
			u.linkBytes += len(x.Destination.Bytes(u.source)) + len(x.Title.Bytes(u.source))
		case *ast.Image:
			u.linkBytes += len(x.Destination.Bytes(u.source)) + len(x.Title.Bytes(u.source))
		case *ast.CodeBlock:
			language, _ := x.Language(u.source)
			if language = strings.ToLower(language); x.CodeBlockKind == ast.CodeBlockKindFenced && u.isBlock(language) {
				n = ast.NewThematicBreak()
				setAttribute(n, blockIndex, strconv.Itoa(len(u.blocks)))
				parent.ReplaceChild(x, n)
				u.blocks = append(u.blocks, Block{Language: language, Line: line, Text: string(x.Value.Bytes(u.source))})
			}
		}
		if depth > maxDepth || u.linkBytes > maxLinkBytes {
			return &TooComplexError{Line: line}
		}
		if err := u.prepare(n, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// blockIndex is the attribute that makes a thematic break the placeholder of a Block. A new kind of
// node would need a package variable.
const blockIndex = "block"

// renderBreak renders a thematic break or a placeholder.
func renderBreak(w io.Writer, source []byte, n ast.Node, entering bool, _ renderer.Context) (status ast.WalkStatus, err error) {
	if index, isBlock := n.Attribute(blockIndex); isBlock && entering {
		_, err = fmt.Fprintf(w, `<block index="%s"/>`, index.Value(source))
	} else if entering {
		_, err = io.WriteString(w, "<hr/>")
	}
	return ast.WalkContinue, err
}
