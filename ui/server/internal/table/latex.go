package table

import (
	"regexp"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// latexReplacer escapes special characters, and replaces common symbols that pdflatex lacks.
var latexReplacer = sync.OnceValue(func() *strings.Replacer {
	pairs := []string{
		`\`, `\textbackslash{}`, `{`, `\{`, `}`, `\}`, `$`, `\$`, `&`, `\&`, `#`, `\#`, `_`, `\_`, `%`, `\%`,
		`^`, `\textasciicircum{}`, `~`, `\textasciitilde{}`,
		// The default font encoding has other glyphs at these positions.
		`<`, `\textless{}`, `>`, `\textgreater{}`, `|`, `\textbar{}`, `"`, `\texttt{\char34}`, "`", `\textasciigrave{}`,
		// At the start of a row, these would be arguments of the preceding \\ or \midrule.
		`[`, `{[}`, `]`, `{]}`, `*`, `{*}`,
		// Hyphens must not join to form a dash.
		`--`, `-{}-{}`, Missing, `--`, `…`, `\ldots{}`, `−`, `$-$`,
	}
	for symbol := range strings.FieldsSeq(`±pm ↑uparrow ↓downarrow →rightarrow ×times ≤leq ≥geq ≈approx ∞infty µmu
		αalpha βbeta γgamma δdelta εepsilon ζzeta ηeta θtheta ιiota κkappa λlambda μmu νnu ξxi πpi ρrho σsigma τtau
		υupsilon φphi χchi ψpsi ωomega ΓGamma ΔDelta ΘTheta ΛLambda ΞXi ΠPi ΣSigma ΦPhi ΨPsi ΩOmega`) {
		char := string([]rune(symbol)[0])
		pairs = append(pairs, char, `$\`+symbol[len(char):]+`$`)
	}
	return strings.NewReplacer(pairs...)
})

func escapeLaTeX(s string) string { return latexReplacer().Replace(norm.NFC.String(oneLine(s))) }

var exponent = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`e\+?(-?)0*(\d+)`) })

func latexCell(c api.TableCell) string {
	if c.N == 0 {
		return escapeLaTeX(c.Text)
	}
	number, count, partial := strings.Cut(c.Text, " (")
	number = exponent().ReplaceAllString(strings.ReplaceAll(number, "±", `\pm`), `{\times}10^{${1}${2}}`)
	if c.Best {
		number = `\mathbf{` + number + `}`
	}
	if partial {
		return "$" + number + "$ (" + count
	}
	return "$" + number + "$"
}

// latex returns a table float in the style of the booktabs package. Notes become comments.
func latex(t *api.MeanTable, l message.Language) string {
	var body strings.Builder
	body.WriteString("\\begin{table}\n\\centering\n\\caption{" + escapeLaTeX(caption(t, l)) + "}\n")
	body.WriteString(`\begin{tabular}{` + strings.Repeat("l", len(t.By)) + strings.Repeat("r", 1+len(t.Columns)) + "}\n\\toprule\n")
	for i, cells := range grid(t, l, escapeLaTeX, latexCell) {
		body.WriteString(strings.Join(cells, " & ") + " \\\\\n")
		if i == 0 {
			body.WriteString("\\midrule\n")
		}
	}
	body.WriteString("\\bottomrule\n\\end{tabular}\n\\end{table}\n")

	head := "% \\usepackage{booktabs}\n"
	if strings.ContainsFunc(body.String(), func(r rune) bool { return unicode.Is(unicode.Hangul, r) }) {
		head += "% \\usepackage{kotex}\n"
	}
	for _, note := range sentences(t, l, "notes", t.Notes) {
		head += "% " + oneLine(note) + "\n"
	}
	return head + body.String()
}
