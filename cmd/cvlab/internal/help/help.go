// Package help renders the help of a command: as text that fits the terminal, and as a man page.
package help

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Annotations of commands and flags.
const (
	orderKey     = "help.order"
	groupKey     = "help.group"
	everydayKey  = "help.everyday"
	namesOnlyKey = "help.namesonly." // followed by the title of a group
)

// Group lists commands under a title in the help of parent, in the given order. It adds those that
// have no parent yet.
func Group(parent *cobra.Command, title string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: title, Title: title})
	for i, c := range commands {
		if !c.HasParent() {
			parent.AddCommand(c)
		}
		c.GroupID = title
		annotate(c, orderKey, strconv.Itoa(i))
	}
}

// NamesOnly makes the help of parent list the commands of a group without their summaries.
func NamesOnly(parent *cobra.Command, title string) { annotate(parent, namesOnlyKey+title, "true") }

func annotate(c *cobra.Command, key, value string) {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[key] = value
}

// FlagGroup is a heading in a long list of flags.
type FlagGroup struct {
	Title string
	// Flags holds flag names, separated by spaces, in the order in which they are listed.
	Flags string
}

// GroupFlags sorts the flags of c into groups. Names that c lacks are skipped, so that similar
// commands can share their groups. The remaining flags are listed last.
func GroupFlags(c *cobra.Command, groups []FlagGroup) {
	position := 0
	for _, g := range groups {
		for name := range strings.FieldsSeq(g.Flags) {
			position++
			// The only error is that c has no such flag.
			_ = c.Flags().SetAnnotation(name, groupKey, []string{g.Title, strconv.Itoa(position)})
		}
	}
}

// Synopsis returns the alternative forms of a command, each with the command's full path. In Use,
// a further form starts with " | " and the command's name.
func Synopsis(c *cobra.Command) []string {
	forms := strings.Split(strings.TrimPrefix(c.Use, c.Name()), " | "+c.Name()+" ")
	for i, form := range forms {
		forms[i] = strings.TrimSpace(c.CommandPath() + " " + strings.TrimSpace(form))
	}
	return forms
}

// section is a titled list of commands or flags.
type section struct {
	title  string
	items  []item
	inline bool // lists only the names
}

type item struct{ name, text string }

// commandSections returns the subcommands of c by group. The root lists only grouped commands.
func commandSections(c *cobra.Command) []section {
	groups := c.Groups()
	if c.HasParent() {
		groups = append(slices.Clone(groups), &cobra.Group{Title: "Commands"})
	}
	commands := slices.Clone(c.Commands())
	slices.SortStableFunc(commands, func(a, b *cobra.Command) int {
		return cmp.Compare(number(a.Annotations[orderKey]), number(b.Annotations[orderKey]))
	})
	var sections []section
	for _, g := range groups {
		s := section{title: g.Title, inline: c.Annotations[namesOnlyKey+g.Title] != ""}
		for _, sub := range commands {
			if sub.GroupID == g.ID && !sub.Hidden {
				s.items = append(s.items, item{sub.Name(), sub.Short})
			}
		}
		if len(s.items) > 0 {
			sections = append(sections, s)
		}
	}
	return sections
}

// flagSections returns the flags by group, without --help.
func flagSections(set *pflag.FlagSet) []section {
	var grouped, rest []*pflag.Flag
	set.VisitAll(func(f *pflag.Flag) {
		switch {
		case f.Hidden || f.Name == "help":
		case f.Annotations[groupKey] != nil:
			grouped = append(grouped, f)
		default:
			rest = append(rest, f)
		}
	})
	slices.SortFunc(grouped, func(a, b *pflag.Flag) int {
		return cmp.Compare(number(a.Annotations[groupKey][1]), number(b.Annotations[groupKey][1]))
	})
	var sections []section
	for _, f := range append(grouped, rest...) {
		title := "Flags"
		if group := f.Annotations[groupKey]; group != nil {
			title = group[0] + " flags"
		} else if len(grouped) > 0 {
			title = "Other flags"
		}
		if len(sections) == 0 || sections[len(sections)-1].title != title {
			sections = append(sections, section{title: title})
		}
		last := &sections[len(sections)-1]
		last.items = append(last.items, flagItem(f))
	}
	return sections
}

func flagItem(f *pflag.Flag) item {
	value, text := pflag.UnquoteUsage(f)
	// pflag names values after their Go types.
	value = cmp.Or(map[string]string{"stringArray": "string", "uint": "int", "bool": " "}[value], value)
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		text += " (default: " + f.DefValue + ")"
	}
	return item{strings.TrimSpace(name + " " + value), text}
}

func number(text string) int {
	n, _ := strconv.Atoi(text) // 0 if there is no annotation
	return n
}

// block is a paragraph of a description, or consecutive indented lines, which are kept verbatim.
type block struct {
	text  string
	lines []string
}

// blocks splits a description at blank lines and wherever its indentation starts or ends.
func blocks(text string) []block {
	var all []block
	open := false
	for line := range strings.SplitSeq(text, "\n") {
		indented := strings.HasPrefix(line, " ")
		if strings.TrimSpace(line) == "" {
			open = false
			continue
		}
		if !open || indented != (all[len(all)-1].lines != nil) {
			all = append(all, block{})
			open = true
		}
		if last := &all[len(all)-1]; indented {
			last.lines = append(last.lines, line)
		} else {
			last.text = strings.TrimSpace(last.text + " " + line)
		}
	}
	return all
}

// description returns the long description of c, or else its summary as a sentence.
func description(c *cobra.Command) string { return cmp.Or(c.Long, c.Short+".") }
