package docs

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

const reportSize = 512 << 10

func fill(unit string, size int) string { return strings.Repeat(unit, size/len(unit)) }

func noBlocks(string) bool { return false }

// costlyTexts returns texts on which an unmetered parser takes more than linear time or memory.
func costlyTexts(size int) map[string]string {
	var ticks, stairs strings.Builder
	for n := 1; ticks.Len() < size; n++ {
		ticks.WriteString("a" + strings.Repeat("`", n))
	}
	for n := 0; stairs.Len() < size; n++ {
		stairs.WriteString(strings.Repeat("  ", n) + "- a\n")
	}
	return map[string]string{
		"destinations":          fill("[a](", size),
		"angle destinations":    fill("[a](<b ", size),
		"labels in many lines":  fill("[a]\n", size),
		"long labels":           fill("[", 900) + fill("`a` ", size) + fill("]", 900),
		"nested images":         fill("![", size/4) + fill("](a)", size/2),
		"backticks that grow":   ticks.String(),
		"escaped backticks":     fill("\\`` ", size),
		"comments":              "a" + fill("<!--", size),
		"instructions":          "a" + fill("<?", size),
		"CDATA":                 "a" + fill("<![CDATA[", size),
		"definitions":           fill("[a]: b\n", size),
		"quotes":                fill(">", size),
		"lists on a line":       fill("1) ", size),
		"lists with tabs":       fill("-\t", size) + "a",
		"lists by indentation":  stairs.String(),
		"blank lines in a list": fill("- ", 38) + "a" + fill("\n", size),
		"short rows":            fill("|a", size/4) + "\n" + fill("|-", size/4) + "\n" + fill("a\n", size/2),
		"escaped pipes":         "a|b\n-|-\n" + fill("`\\|`|a\n", size/4),
	}
}

// ordinaryTexts returns long texts that must not be rejected.
func ordinaryTexts(size int) map[string]string {
	const sentence = "Run *17* of `train_net.py` has **val_acc** 0.9 < 1 ([log](https://lab.example/17), [1]), ~~not~~ www.lab.example. "
	return map[string]string{
		"paragraphs":        fill("## Results\n\n"+sentence+"\n"+sentence+"\n\n", size),
		"one line":          fill(sentence, size),
		"one paragraph":     fill("Run *17* has `code` and a [link](https://lab.example).\n", size),
		"Korean":            fill("**정확도**는 `lr`에 따라 다릅니다. ", size),
		"nested list":       fill("- [x] "+sentence+"\n  - b\n    1. c\n", size),
		"table":             "|a|b|\n|-|-|\n" + fill("| "+sentence+" | 0.5 |\n", size),
		"code":              "```\n" + fill("        [a](*_`<!--\n", size) + "```\n",
		"headings":          fill("# a\n", size/4),
		"open brackets":     fill("[", size/4),
		"references":        fill("[a]: https://lab.example\n\nsee [a]\n\n", size),
		"one long word":     fill("a", size),
		"unclosed emphasis": fill("*a ", size/4),
		// goldmark itself reads these in linear time.
		"titles in many lines": fill("[a](b 'c')\n", size),
		"emphasis in labels":   fill("[*a*](b) ", size),
		"mismatched emphasis":  fill("*a_ ", size),
		"multiples of three":   "a**b" + fill("c* ", size),
		"tildes":               "a" + fill("~", size),
		"e-mail addresses":     fill("a_", size),
		"bare links":           fill("www._", size),
	}
}

func TestCostlyTextsAreRefused(t *testing.T) {
	needs.Slow(t)
	for name, source := range costlyTexts(reportSize) {
		t.Run(name, func(t *testing.T) {
			_, err := ReadUserText("Fine.\n\n"+source, noBlocks)
			if e, ok := errors.AsType[*TooComplexError](err); !ok || e.Line < 3 {
				t.Errorf("got %v, want a line after the first paragraph to be too complex", err)
			}
		})
	}
}

func TestLongOrdinaryTextsAreRead(t *testing.T) {
	needs.Slow(t)
	for name, source := range ordinaryTexts(reportSize) {
		t.Run(name, func(t *testing.T) {
			if doc, err := ReadUserText(source, noBlocks); err != nil || len(doc.Body) == 0 {
				t.Errorf("%d elements, %v", len(doc.Body), err)
			}
		})
	}
}

// Within its budget, the metered parser produces the same output as goldmark's default parser.
func TestBudgetDoesNotChangeTheResult(t *testing.T) {
	for _, texts := range []map[string]string{costlyTexts(200), ordinaryTexts(1000)} {
		for name, source := range texts {
			var got, want bytes.Buffer
			work := newBudget(reportSize)
			unmetered := parser.New(parser.WithExtensions(extension.NewGFMParser()))
			err := errors.Join(newRenderer().RenderStringSource(&got, source, work.parser().ParseStringSource(source)),
				newRenderer().RenderStringSource(&want, source, unmetered.ParseStringSource(source)))
			if err != nil || work.exhausted() || got.String() != want.String() {
				t.Errorf("%s: %v, %d steps left\ngot  %.300s\nwant %.300s", name, err, work.left, &got, &want)
			}
		}
	}
}

func TestHTMLStaysWholeAsText(t *testing.T) {
	const source = "<!-- first\n\nlast -->\n"
	doc, err := ReadUserText(source, noBlocks)
	if err != nil || len(doc.Body) != 1 || doc.Body[0].Text != source {
		t.Errorf("got %+v, %v, want the text %q", doc.Body, err, source)
	}
}

// BenchmarkReadUserText should report about the same bytes per second for both sizes of a text.
func BenchmarkReadUserText(b *testing.B) {
	for _, size := range []int{reportSize / 4, reportSize} {
		for _, texts := range []map[string]string{costlyTexts(size), ordinaryTexts(size)} {
			for name, source := range texts {
				b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
					b.SetBytes(int64(len(source)))
					for b.Loop() {
						_, _ = ReadUserText(source, noBlocks) // a rejection counts too
					}
				})
			}
		}
	}
}
