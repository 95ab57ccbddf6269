package help

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// manExampleWidth is what remains of 80 columns after man's indentation.
const manExampleWidth = 71

// ManName returns the name of the man page of c, such as cvlab-machine-drain.
func ManName(c *cobra.Command) string { return strings.ReplaceAll(c.CommandPath(), " ", "-") }

// Man returns the man page of c. It has no date, so that packages are reproducible. cobra's own
// generator reads descriptions as Markdown, which joins example lines, and omits the values of
// flags.
func Man(c *cobra.Command) string {
	var b strings.Builder
	write := func(format string, args ...any) { _, _ = fmt.Fprintf(&b, format+"\n", args...) }
	describe := func(text string) {
		for _, bl := range blocks(text) {
			if bl.lines == nil {
				write(".PP\n%s", roff(bl.text))
				continue
			}
			write(".PP\n.nf")
			for _, line := range fitExamples(bl.lines, manExampleWidth) {
				write("%s", roff(line))
			}
			write(".fi")
		}
	}
	list := func(sections []section) {
		for _, s := range sections {
			write(".SH %s", roff(strings.ToUpper(s.title)))
			for _, it := range s.items {
				write(".TP\n\\fB%s\\fR\n%s", roff(it.name), roff(it.text))
			}
		}
	}
	write(".TH %s 1 \"\" cvlab \"cvlab manual\"\n.nh\n.ad l", roff(strings.ToUpper(ManName(c))))
	write(".SH NAME\n%s \\- %s\n.SH SYNOPSIS", roff(ManName(c)), roff(c.Short))
	for _, form := range forms(c) {
		write("%s\n.br", roff(form))
	}
	write(".SH DESCRIPTION")
	describe(description(c))
	list(commandSections(c))
	list(flagSections(c.NonInheritedFlags()))
	if c.Example != "" {
		write(".SH EXAMPLES")
		describe(c.Example)
	}
	var related []string
	if c.HasParent() {
		related = append(related, ManName(c.Parent())+"(1)")
	}
	for _, s := range commandSections(c) {
		for _, it := range s.items {
			related = append(related, ManName(c)+"-"+it.name+"(1)")
		}
	}
	write(".SH SEE ALSO\n%s", roff(strings.Join(related, ", ")))
	return b.String()
}

// roff escapes one line of text. The result is ASCII, which troff reads in every locale.
func roff(text string) string {
	var b strings.Builder
	if strings.HasPrefix(text, ".") {
		b.WriteString(`\&`)
	}
	for _, r := range text {
		// troff would typeset these characters as ones that a shell does not understand.
		escape := map[rune]string{'\\': `\e`, '-': `\-`, '\'': `\(aq`, '`': `\(ga`, '"': `\(dq`, '~': `\(ti`, '^': `\(ha`, '…': `\&...`}[r]
		switch {
		case escape != "":
			b.WriteString(escape)
		case r > '~':
			_, _ = fmt.Fprintf(&b, `\[u%04X]`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
