package help

import (
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Limits of the short help.
const (
	shortLines    = 40
	shortExamples = 3
)

// Everyday names the flags, separated by spaces, that the short help of c lists. Without any, it
// lists all.
func Everyday(c *cobra.Command, flags string) { annotate(c, everydayKey, flags) }

// WriteShort prints the help for -h, which fits one screen. That is the full help if it is short
// enough.
func WriteShort(w io.Writer, c *cobra.Command) error {
	p := fullPage(w, c)
	fits := func() bool { return strings.Count(p.text(), "\n") <= shortLines }
	if fits() && c.Annotations[everydayKey] == "" {
		return p.flush()
	}
	commands := commandSections(c)
	p.short(c, commands)
	for i := len(commands) - 1; i >= 0 && !fits(); i-- {
		commands[i].inline = true
		p.short(c, commands)
	}
	return p.flush()
}

// short replaces the page with the short help of c.
func (p *page) short(c *cobra.Command, commands []section) {
	p.Reset()
	p.blocks(c.Short + ".")
	examples := ""
	if len(commands) == 0 {
		examples = firstExamples(c.Example)
	}
	p.usage(c, examples)
	p.sections(commands)
	if c.HasParent() { // the root's flags are in its synopsis
		p.sections(everydayFlags(c))
	}
	p.labeled("Full help", c.CommandPath()+" --help")
}

// firstExamples returns the first commands in text, with their comments and continuation lines.
func firstExamples(text string) string {
	var kept strings.Builder
	count := 0
	for line := range strings.Lines(text) {
		if count == shortExamples {
			break
		}
		kept.WriteString(line)
		if s := strings.TrimSpace(line); s != "" && s[0] != '#' && !strings.HasSuffix(s, `\`) {
			count++
		}
	}
	return kept.String()
}

// everydayFlags returns the everyday flags of c, each with the first clause of its description.
func everydayFlags(c *cobra.Command) []section {
	names := strings.Fields(c.Annotations[everydayKey])
	if len(names) == 0 {
		return flagSections(c.NonInheritedFlags())
	}
	s := section{title: "Common flags"}
	for _, name := range names {
		it := flagItem(c.Flag(name))
		for _, end := range []string{"; ", " (default", " (repeatable", " (CVLAB_"} {
			it.text, _, _ = strings.Cut(it.text, end)
		}
		s.items = append(s.items, it)
	}
	return []section{s}
}

// WantsShort reports whether a command line asks for help with -h rather than --help.
func WantsShort(args []string) bool {
	i := slices.IndexFunc(args, func(arg string) bool { return arg == "-h" || arg == "--help" })
	return i >= 0 && args[i] == "-h"
}
