package docs

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"

	"github.com/deveronica/cvlab/fsm/message"
)

// Chapter is a section of the table of contents with its pages.
type Chapter struct {
	Title string `json:"title"`
	Pages []Page `json:"pages"`
}

// Page is a topic prepared for display in a browser.
type Page struct {
	Topic    string           `json:"topic"`
	Title    string           `json:"title"`
	Language message.Language `json:"language"`
	Body     []Node           `json:"body"`
}

// Node is a text node, or an element with its children.
type Node struct {
	Text       string
	Name       string // element name, such as "p"
	Attributes map[string]string
	Inside     []Node
}

// MarshalJSON encodes text as a string, and an element as its name, attributes and children: ["a",
// {"href": "/help/runs"}, "Runs"]. The web UI builds elements only from this structure, so page
// content cannot become a script.
func (n Node) MarshalJSON() ([]byte, error) {
	if n.Name == "" {
		return json.Marshal(n.Text)
	}
	all := []any{n.Name, n.Attributes}
	for _, x := range n.Inside {
		all = append(all, x)
	}
	return json.Marshal(all)
}

// Manual returns all pages in a language.
func Manual(l message.Language) ([]Chapter, error) {
	sections, err := Contents()
	if err != nil {
		return nil, err
	}
	known := outlines{}
	all := make([]Chapter, len(sections))
	for i, s := range sections {
		all[i].Title = s.English
		if l == message.Korean {
			all[i].Title = s.Korean
		}
		for _, topic := range s.Topics {
			p, err := known.page(l, topic)
			if err != nil {
				return nil, err
			}
			all[i].Pages = append(all[i].Pages, p)
		}
	}
	return all, nil
}

// Read returns one page, or one section for a place such as "cluster#firewall".
// For an unknown topic, the error wraps fs.ErrNotExist.
func Read(l message.Language, place string) (Page, error) {
	topic, heading, _ := strings.Cut(place, "#")
	p, err := outlines{}.page(l, topic)
	if err != nil || heading == "" {
		return p, err
	}
	from := slices.IndexFunc(p.Body, func(n Node) bool { return n.Attributes["id"] == heading })
	if from < 0 {
		return p, fmt.Errorf("the page %s has no heading #%s", topic, heading)
	}
	length := slices.IndexFunc(p.Body[from+1:], func(n Node) bool { return len(n.Name) == 2 && n.Name[0] == 'h' && n.Name <= p.Body[from].Name })
	if length >= 0 {
		p.Body = p.Body[:from+1+length]
	}
	p.Body = p.Body[from:]
	return p, nil
}

// outlines caches the headings of pages by file name, such as "en/runs.md".
type outlines map[string][]heading

func (o outlines) page(l message.Language, topic string) (Page, error) {
	source, in, err := Source(l, topic)
	if err != nil {
		return Page{}, err
	}
	doc := parse(source)
	p := Page{Topic: topic, Language: in}
	english := o.of(message.English, topic)
	for i, h := range headingsOf(doc, []byte(source)) {
		if i == 0 {
			p.Title = h.text
		}
		if i < len(english) {
			setAttribute(h.node, "id", english[i].id) // the same in all languages
		}
	}
	p.Body, err = o.body(in, topic, source, doc)
	if err != nil {
		return p, fmt.Errorf("read page %s of the manual: %w", topic, err)
	}
	return p, nil
}

// body converts a document to elements via its HTML, which goldmark writes as XML.
func (o outlines) body(l message.Language, topic, source string, doc ast.Node) ([]Node, error) {
	var out bytes.Buffer
	if err := newRenderer().RenderStringSource(&out, source, doc); err != nil {
		return nil, err
	}
	d := xml.NewDecoder(io.MultiReader(strings.NewReader("<page>"), &out, strings.NewReader("</page>")))
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	return elements(d, func(address string) string { return o.served(l, topic, address) })
}

// elements returns all nodes up to the end of the decoder's current element.
func elements(d *xml.Decoder, served func(address string) string) ([]Node, error) {
	all := []Node{}
	for {
		token, err := d.Token()
		if err != nil {
			return nil, err
		}
		switch x := token.(type) {
		case xml.EndElement:
			return all, nil
		case xml.CharData:
			all = append(all, Node{Text: string(x)})
		case xml.StartElement:
			attributes := map[string]string{}
			for _, a := range x.Attr {
				if a.Name.Local == "href" || a.Name.Local == "src" {
					a.Value = served(a.Value)
				}
				attributes[a.Name.Local] = a.Value
			}
			inner, err := elements(d, served)
			if err != nil {
				return nil, err
			}
			if x.Name.Local == "a" && attributes["href"] == "" {
				all = append(all, inner...)
				continue
			}
			all = append(all, Node{Name: x.Name.Local, Attributes: attributes, Inside: inner})
		}
	}
}

// served returns the URL under which a node links to a target: another page, an image or an
// external site. It returns "" for repository files, which nodes do not have.
func (o outlines) served(l message.Language, topic, address string) string {
	if strings.HasPrefix(address, "https://") {
		return address
	}
	file, heading, _ := strings.Cut(address, "#")
	if plain, err := url.PathUnescape(heading); err == nil {
		heading = plain
	}
	if file == "" {
		file = topic + ".md"
	}
	at := path.Join(string(l), file)
	switch dir := path.Dir(at); {
	case dir == "pictures":
		return "/help/" + at
	case path.Ext(at) != ".md" || (dir != string(message.English) && dir != string(message.Korean)):
		return ""
	}
	to := "/help/" + strings.TrimSuffix(path.Base(at), ".md")
	if heading != "" {
		to += "#" + o.common(message.Language(path.Dir(at)), strings.TrimSuffix(path.Base(at), ".md"), heading)
	}
	return to
}

// common returns the language-independent ID of a heading.
func (o outlines) common(l message.Language, topic, id string) string {
	english := o.of(message.English, topic)
	for i, h := range o.of(l, topic) {
		if h.id == id && i < len(english) {
			return english[i].id
		}
	}
	return id
}

type heading struct {
	id, text string
	node     *ast.Heading
}

func (o outlines) of(l message.Language, topic string) []heading {
	file := string(l) + "/" + topic + ".md"
	if _, known := o[file]; !known {
		o[file] = nil
		if source, in, err := Source(l, topic); err == nil && in == l {
			o[file] = headingsOf(parse(source), []byte(source))
		}
	}
	return o[file]
}

// headingsOf returns the headings with the IDs that GitHub generates for them.
func headingsOf(doc ast.Node, source []byte) []heading {
	var all []heading
	seen := map[string]int{}
	for n := doc.FirstChild(); n != nil; n = n.NextSibling() {
		h, is := n.(*ast.Heading)
		if !is {
			continue
		}
		said := plain(h, source)
		id := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case unicode.IsLetter(r) || unicode.IsNumber(r) || r == '-' || r == '_':
				return unicode.ToLower(r)
			}
			return -1
		}, said)
		seen[id]++
		if seen[id] > 1 {
			id = fmt.Sprintf("%s-%d", id, seen[id]-1)
		}
		all = append(all, heading{id, said, h})
	}
	return all
}

func plain(n ast.Node, source []byte) string {
	var b strings.Builder
	// The callback never returns an error.
	_ = ast.Walk(n, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := n.(type) {
		case *ast.Text:
			b.WriteString(n.Value.Value(source))
		case *ast.CodeSpan:
			b.WriteString(n.Value.Value(source))
		}
		return ast.WalkContinue, nil
	})
	return b.String()
}

func setAttribute(n ast.Node, name, value string) {
	n.SetAttribute(name, text.NewMultiLineValueFromString(value, text.IdentityDecoder))
}

func parse(source string) ast.Node {
	return parser.New(parser.WithExtensions(extension.NewTableParser())).ParseStringSource(source)
}

// newRenderer returns a renderer that writes XML.
func newRenderer(more ...html.Option) html.Renderer {
	return html.New(append(more,
		html.WithXHTML(),
		html.WithExtensions(extension.NewTableHTMLRenderer(), extension.NewStrikethroughHTMLRenderer(), extension.NewTaskListItemHTMLRenderer()),
		html.WithNodeRenderer(ast.KindRawHTML, html.NodeRendererFunc(renderAsText)),
		html.WithNodeRenderer(ast.KindHTMLBlock, html.NodeRendererFunc(renderAsText)),
	)...)
}

// renderAsText renders HTML in Markdown as literal text.
func renderAsText(_ io.Writer, source []byte, n ast.Node, entering bool, c renderer.Context) (status ast.WalkStatus, err error) {
	if !entering {
		return ast.WalkContinue, nil
	}
	switch n := n.(type) {
	case *ast.RawHTML:
		_, err = n.Value.WriteTo(html.ContextTextWriter(c), source)
	case *ast.HTMLBlock:
		_, err = n.Value.WriteTo(html.ContextTextWriter(c), source)
	}
	return ast.WalkSkipChildren, err
}
