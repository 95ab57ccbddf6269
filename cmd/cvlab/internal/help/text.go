package help

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
)

// Widths in columns.
const (
	pipedWidth = 80
	minWidth   = 40
	maxWidth   = 100
	// maxName is the widest name that shares a line with its description.
	maxName = 26
)

// Write prints the help of c, wrapped to the width of the terminal.
func Write(w io.Writer, c *cobra.Command) error { return fullPage(w, c).flush() }

func fullPage(w io.Writer, c *cobra.Command) *page {
	p := &page{out: w, width: pipedWidth}
	if width := term.Width(w); width > 0 {
		p.width = min(max(width, minWidth), maxWidth)
	}
	if c.HasParent() {
		p.command(c)
	} else {
		p.overview(c)
	}
	return p
}

func (p *page) flush() error {
	if _, err := io.WriteString(p.out, p.text()); err != nil {
		return fmt.Errorf("print the help: %w", err)
	}
	return nil
}

func (p *page) text() string { return strings.TrimRight(p.String(), "\n") + "\n" }

// Reference returns the synopsis of c and the given flags as plain text.
func Reference(c *cobra.Command, flags *pflag.FlagSet, width int) string {
	p := page{out: io.Discard, width: width}
	p.WriteString(strings.Join(Synopsis(c), "\n") + "\n\n")
	p.sections(flagSections(flags))
	return p.text()
}

// page collects text in parts, each of which ends with a blank line.
type page struct {
	strings.Builder
	out   io.Writer // decides whether headings are bold
	width int
}

// overview writes the root's help.
func (p *page) overview(c *cobra.Command) {
	p.hanging("", c.Short+".")
	p.WriteByte('\n')
	p.labeled("Usage", strings.Join(Synopsis(c), " | "))
	p.WriteByte('\n')
	p.sections(commandSections(c))
	p.labeled("Learn more", "cvlab COMMAND -h, or cvlab help for the manual")
}

func (p *page) command(c *cobra.Command) {
	p.blocks(description(c))
	p.usage(c, c.Example)
	p.sections(commandSections(c))
	p.sections(flagSections(c.NonInheritedFlags()))
	if !c.DisableFlagParsing {
		for _, s := range flagSections(c.InheritedFlags()) {
			p.sections([]section{{title: "Global flags", items: s.items}})
		}
	}
}

func (p *page) usage(c *cobra.Command, examples string) {
	p.heading("Usage")
	for _, form := range forms(c) {
		p.hanging("  ", form)
	}
	p.WriteByte('\n')
	if examples != "" {
		p.heading("Examples")
		p.blocks(examples)
	}
}

// forms returns the synopsis of c, with a further form for its subcommands if it does not name
// them.
func forms(c *cobra.Command) []string {
	all := Synopsis(c)
	if c.HasAvailableSubCommands() && !strings.Contains(c.Use, "COMMAND") {
		all = append(all, c.CommandPath()+" COMMAND")
	}
	return all
}

func (p *page) heading(title string) {
	p.WriteString(term.Paint(p.out, term.Bold, title+":") + "\n")
}

// labeled writes a heading and its text on the same line.
func (p *page) labeled(title, text string) {
	indent := strings.Repeat(" ", len(title)+2)
	lines := term.Fold(text, p.width-len(indent))
	p.WriteString(term.Paint(p.out, term.Bold, title+":") + " " + strings.Join(lines, "\n"+indent) + "\n")
}

// hanging writes text after prefix, and aligns its further lines below its start.
func (p *page) hanging(prefix, text string) {
	indent := strings.Repeat(" ", term.Columns(prefix))
	p.WriteString(prefix + strings.Join(term.Fold(text, p.width-len(indent)), "\n"+indent) + "\n")
}

// sections writes lists whose descriptions all start in the same column.
func (p *page) sections(all []section) {
	column := 0
	for _, s := range all {
		for _, it := range s.items {
			if n := term.Columns(it.name); n <= min(maxName, p.width/3) && !s.inline {
				column = max(column, n)
			}
		}
	}
	for _, s := range all {
		if s.inline {
			var names []string
			for _, it := range s.items {
				names = append(names, it.name)
			}
			p.labeled(s.title, strings.Join(names, ", "))
			p.WriteByte('\n')
			continue
		}
		p.heading(s.title)
		for _, it := range s.items {
			if term.Columns(it.name) > column {
				p.WriteString("  " + it.name + "\n")
				it.name = ""
			}
			p.hanging(fmt.Sprintf("  %-*s  ", column, it.name), it.text)
		}
		p.WriteByte('\n')
	}
}

func (p *page) blocks(text string) {
	for _, b := range blocks(text) {
		if b.lines == nil {
			p.hanging("", b.text)
		}
		for _, line := range fitExamples(b.lines, p.width) {
			p.WriteString(line + "\n")
		}
		p.WriteByte('\n')
	}
}

// fitExamples moves the comments of example commands above them if any line is too wide. A command
// is never wrapped, so that it can be copied.
func fitExamples(lines []string, width int) []string {
	if !slices.ContainsFunc(lines, func(line string) bool { return term.Columns(line) > width && strings.Contains(line, "  # ") }) {
		return lines
	}
	var fitted []string
	for _, line := range lines {
		command, comment, found := strings.Cut(line, "  # ")
		if found {
			for _, part := range term.Fold(comment, width-len("  # ")) {
				fitted = append(fitted, "  # "+part)
			}
		}
		command = strings.TrimRight(command, " ")
		if command != "" {
			fitted = append(fitted, command)
		}
	}
	return fitted
}
