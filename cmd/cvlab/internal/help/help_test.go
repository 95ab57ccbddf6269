package help

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
)

func sample() *cobra.Command {
	c := &cobra.Command{
		Use:   "copy [A | B] | copy ID…",
		Short: "Copy things",
		Long: `Copy things from one place to another, in a sentence that was
wrapped by hand.

  tool copy 'a\b'
.dot`,
		Example: "  tool copy a   # a comment that makes this line too wide for the terminal\n  tool copy b",
		Run:     func(*cobra.Command, []string) {},
	}
	c.Flags().StringArray("after", nil, "start after these, which needs more than one line")
	c.Flags().IntP("jobs", "j", 4, "workers")
	c.Flags().Bool("a-flag-with-a-long-name", false, "has its own line")
	c.Flags().Bool("secret", false, "")
	c.Flags().Lookup("secret").Hidden = true
	GroupFlags(c, []FlagGroup{{Title: "Empty", Flags: "missing"}, {Title: "Order", Flags: "jobs after"}})
	root := &cobra.Command{Use: "tool"}
	root.PersistentFlags().Bool("json", false, "print JSON")
	root.AddCommand(c)
	return c
}

func TestWrite(t *testing.T) {
	t.Setenv("NO_COLOR", "1")
	out := &term.Buffer{Width: 50}
	if err := Write(out, sample()); err != nil {
		t.Fatal(err)
	}
	want := `Copy things from one place to another, in a
sentence that was wrapped by hand.

  tool copy 'a\b'

.dot

Usage:
  tool copy [A | B]
  tool copy ID…

Examples:
  # a comment that makes this line too wide for
  # the terminal
  tool copy a
  tool copy b

Order flags:
  -j, --jobs int  workers (default: 4)
  --after string  start after these, which needs
                  more than one line

Other flags:
  --a-flag-with-a-long-name
                  has its own line

Global flags:
  --json  print JSON
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
}

func TestMan(t *testing.T) {
	page := Man(sample())
	for _, want := range []string{
		"\ntool copy ID\\&...\n",
		"\n.nf\n  tool copy \\(aqa\\eb\\(aq\n.fi\n",
		"\n\\&.dot\n",
		".SH ORDER FLAGS\n.TP\n\\fB\\-j, \\-\\-jobs int\\fR\nworkers (default: 4)\n",
		".SH SEE ALSO\ntool(1)\n",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}
