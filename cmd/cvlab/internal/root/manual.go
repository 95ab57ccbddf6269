package root

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/docs"
)

// helpCommand prints the --help text of a command or a page of the embedded manual.
func helpCommand(ios *term.IO, root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND | TOPIC]",
		Short: "Show help for a command, or a page of the manual",
		ValidArgsFunction: func(_ *cobra.Command, given []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
			var all []cobra.Completion
			if manual, err := docs.Manual(cli.Language()); err == nil && len(given) == 0 {
				for _, chapter := range manual {
					for _, page := range chapter.Pages {
						all = append(all, cobra.CompletionWithDesc(page.Topic, page.Title))
					}
				}
			}
			return all, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(_ *cobra.Command, args []string) error {
			about, rest, err := root.Find(args)
			isCommand := err == nil && len(rest) == 0
			if len(args) == 1 || (!isCommand && len(args) > 0) { // one word may be both, such as cluster
				page, err := docs.Read(cli.Language(), args[0])
				if err == nil {
					return printPage(ios, page)
				}
				if !errors.Is(err, fs.ErrNotExist) {
					return exitcode.Usagef("%w", err)
				}
			}
			if !isCommand {
				return printSectionAbout(ios, args)
			}
			if err := about.Help(); err != nil || about != root {
				return err
			}
			return printContents(ios)
		},
	}
}

// maxSeeAlso is the number of further sections that printSectionAbout names.
const maxSeeAlso = 5

// printSectionAbout prints the first section of the manual whose heading has all of the words, and
// names the others.
func printSectionAbout(ios *term.IO, words []string) error {
	places, err := docs.Search(cli.Language(), words)
	if err != nil {
		return err
	}
	if len(places) == 0 {
		return exitcode.Usagef("Unknown command or help topic %q. List them with: cvlab help", strings.Join(words, " "))
	}
	page, err := docs.Read(cli.Language(), places[0])
	if err != nil {
		return err
	}
	if err := printPage(ios, page); err != nil {
		return err
	}
	for _, place := range places[1:min(len(places), 1+maxSeeAlso)] {
		fmt.Fprintln(ios.Stdout, "See also: cvlab help", place)
	}
	return nil
}

// printContents lists the topics of the manual.
func printContents(ios *term.IO) error {
	manual, err := docs.Manual(cli.Language())
	if err != nil {
		return err
	}
	fmt.Fprintln(ios.Stdout, "\nManual:")
	t := term.NewTable(ios.Stdout, "  cvlab help TOPIC", "")
	for _, chapter := range manual {
		for _, page := range chapter.Pages {
			t.Row("  "+page.Topic, page.Title)
		}
	}
	return t.Flush()
}

func printPage(ios *term.IO, page docs.Page) error {
	w := manualWriter{to: ios.Stdout, width: min(term.Width(ios.Stdout), 100)}
	if w.width == 0 {
		w.width = 100
	}
	return w.blocks(page.Body, "")
}

// manualWriter prints a page of the manual as text.
type manualWriter struct {
	to    io.Writer
	width int
}

func (w manualWriter) blocks(nodes []docs.Node, indent string) error {
	for _, n := range nodes {
		switch n.Name {
		case "":
			if s := strings.TrimSpace(n.Text); s != "" {
				w.paragraph(s, indent, indent)
			}
		case "h1", "h2", "h3", "h4":
			title := said(n.Inside)
			line := "-"
			if n.Name == "h1" {
				line = "="
			}
			fmt.Fprintf(w.to, "%s\n%s\n\n", title, strings.Repeat(line, term.Columns(title)))
		case "pre":
			for line := range strings.Lines(raw(n.Inside)) {
				fmt.Fprint(w.to, indent+"    "+line)
			}
			fmt.Fprintln(w.to)
		case "ul", "ol":
			w.list(n, indent)
			fmt.Fprintln(w.to)
		case "table":
			if err := w.table(n); err != nil {
				return err
			}
			fmt.Fprintln(w.to)
		default:
			w.paragraph(said(n.Inside), indent, indent)
			fmt.Fprintln(w.to)
		}
	}
	return nil
}

func (w manualWriter) list(list docs.Node, indent string) {
	number := 0
	for _, item := range list.Inside {
		if item.Name != "li" {
			continue
		}
		mark := "- "
		number++
		if list.Name == "ol" {
			mark = fmt.Sprintf("%d. ", number)
		}
		inside := slices.IndexFunc(item.Inside, func(n docs.Node) bool { return slices.Contains([]string{"ul", "ol", "pre", "p"}, n.Name) })
		if inside < 0 {
			inside = len(item.Inside)
		}
		below := indent + strings.Repeat(" ", len(mark))
		w.paragraph(said(item.Inside[:inside]), indent+mark, below)
		// Only tables can fail, and a list contains only nested lists and code.
		_ = w.blocks(item.Inside[inside:], below)
	}
}

func (w manualWriter) table(n docs.Node) error {
	t := term.Table{To: w.to, Width: w.width, Keys: 1}
	for _, part := range n.Inside {
		for _, row := range part.Inside {
			var cells []string
			for _, cell := range row.Inside {
				if cell.Name != "" {
					cells = append(cells, said(cell.Inside))
				}
			}
			if strings.Join(cells, "") != "" { // skip the empty header of a headerless table
				t.Row(cells...)
			}
		}
	}
	return t.Flush()
}

func (w manualWriter) paragraph(text, first, rest string) {
	if text != "" {
		fmt.Fprintln(w.to, first+strings.Join(term.Fold(text, w.width-len(rest)), "\n"+rest))
	}
}

// said renders nodes as paragraph text, including link targets.
func said(nodes []docs.Node) string {
	var b strings.Builder
	for _, n := range nodes {
		switch inside := said(n.Inside); n.Name {
		case "":
			b.WriteString(strings.ReplaceAll(n.Text, "\n", " "))
		case "code":
			b.WriteString("`" + inside + "`")
		case "a":
			b.WriteString(inside)
			if topic, is := strings.CutPrefix(n.Attributes["href"], "/help/"); is {
				b.WriteString(" (cvlab help " + topic + ")")
			}
		default:
			b.WriteString(inside)
		}
	}
	return b.String()
}

// raw returns the text of nodes verbatim.
func raw(nodes []docs.Node) string {
	var b strings.Builder
	for _, n := range nodes {
		b.WriteString(n.Text + raw(n.Inside))
	}
	return b.String()
}
