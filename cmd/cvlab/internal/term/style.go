package term

import (
	"regexp"
	"strings"
	"sync"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/deveronica/cvlab/executor/lib/outlog"
)

// Style is a text attribute. The colors are those of the terminal's own palette, so they suit both
// light and dark themes.
type Style text.Color

// The styles.
const (
	Unstyled = Style(text.Reset)
	Bold     = Style(text.Bold)
	Faint    = Style(text.Faint)
	Reverse  = Style(text.ReverseVideo)
	Red      = Style(text.FgRed)
	Green    = Style(text.FgGreen)
	Yellow   = Style(text.FgYellow)
	Cyan     = Style(text.FgCyan)
)

// Paint returns the line s in a style if w has colors. Control characters in s are replaced.
func Paint(w any, style Style, s string) string {
	if !HasColor(w) {
		style = Unstyled
	}
	return style.apply(Plain(s))
}

func (style Style) apply(s string) string {
	if style == Unstyled || s == "" {
		return s
	}
	return text.Color(style).EscapeSeq() + s + text.EscapeReset
}

// stateStyles has the words for the states of experiments, machines, GPUs and dataset copies.
var stateStyles = []struct {
	style Style
	words string
}{
	{Green, "completed|active|alive|idle|online"},
	{Cyan, "running|busy|copying"},
	{Yellow, "pending|paused|held|cancelling|stalled|frozen|draining|stale|unreachable|offline|" +
		"kept|reserved|foreign|suspect|disk low"},
	{Red, "failed|diverged|lost|dead|bad|disk full|not applying changes"},
	{Faint, "cancelled|stopped early"},
}

// statePattern has one group for each entry of stateStyles.
var statePattern = sync.OnceValue(func() *regexp.Regexp {
	var groups []string
	for _, s := range stateStyles {
		groups = append(groups, "("+s.words+")")
	}
	return regexp.MustCompile(`\b(?:` + strings.Join(groups, "|") + `)\b`)
})

// PaintStates colors the names of states in the line s, such as "2 running, 1 failed", if w has
// colors. Control characters in s are replaced.
func PaintStates(w any, s string) string {
	s = Plain(s)
	if !HasColor(w) {
		return s
	}
	return paintStates(s)
}

func paintStates(s string) string {
	return statePattern().ReplaceAllStringFunc(s, func(word string) string {
		for i, group := range statePattern().FindStringSubmatch(word)[1:] {
			if group != "" {
				return stateStyles[i].style.apply(word)
			}
		}
		return word
	})
}

// Unstyle removes escape sequences from s.
func Unstyle(s string) string { return string(outlog.WithoutEscapes([]byte(s))) }
