package media

import (
	"cmp"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// charts builds the charts of a table, which may be a list of predictions, a precomputed curve, a
// precomputed matrix, or none of these.
func (t *table) charts(out *api.Table) {
	var curves []api.PRCurve
	if p := t.predictions(); p != nil {
		out.Confusion = p.confusion()
		curves = p.curves()
	} else {
		curves = t.readyCurves()
		if curves == nil {
			out.Confusion = t.readyMatrix()
		}
	}
	if out.Confusion == nil && curves == nil && len(t.notes) == 0 && len(t.rows) > 0 && t.namedConfusion() {
		t.note(0, message.New("media.not_a_matrix", "file", t.file))
	}
	if len(curves) > 0 {
		sum := 0.0
		for _, c := range curves {
			sum += c.AP
		}
		out.Curves = curves[:min(len(curves), maxCurves)]
		out.MeanAP = new(sum / float64(len(curves)))
	}
}

// namedConfusion reports whether the file's path suggests a confusion matrix.
func (t *table) namedConfusion() bool {
	name := letters(t.file)
	words := strings.FieldsFunc(strings.ToLower(path.Base(t.file)), func(r rune) bool { return r < 'a' || r > 'z' })
	return strings.Contains(name, "confusion") || strings.Contains(name, "confmat") || strings.Contains(name, "혼동") || slices.Contains(words, "cm")
}

// class normalizes a numeric class name, so that 1, 1.0 and tensor(1) are equal. It returns false
// for a fraction.
func (t *table) class(cell string) (string, bool) {
	v, is := t.number(cell)
	if !is || strings.EqualFold(cell, "true") || strings.EqualFold(cell, "false") {
		if is {
			return strings.ToLower(cell), true
		}
		return cell, true
	}
	return strconv.FormatFloat(v, 'f', -1, 64), v == math.Trunc(v)
}

// wholeNumber matches counts, with optional thousands separators. If all cells match, 1.500 is not
// read as one and a half.
var wholeNumber = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d*|[1-9]\d{0,2}([.,' \x{a0}\x{202f}]\d{3})+)$`)
})

// readyMatrix reads a square matrix of counts as pandas, numpy and spreadsheets write it. Rows are
// the actual classes.
func (t *table) readyMatrix() *api.Confusion {
	header := t.header
	rows := slices.DeleteFunc(slices.Clone(t.rows), func(r row) bool {
		return isTotal(r.cells[0]) || (strings.HasPrefix(r.cells[0], "#") && len(r.cells) == 1)
	})
	// The classes are numbers.
	if len(rows) > 0 && header == nil && len(rows) == len(rows[0].cells)+1 {
		header = rows[0].cells
		rows = rows[1:]
	}
	if len(rows) < 2 {
		return nil
	}
	width := len(rows[0].cells)
	if len(header) > 0 && isTotal(header[len(header)-1]) {
		header = header[:len(header)-1]
		width--
	}
	if len(header) == width-1 { // R omits the corner cell
		header = append([]string{""}, header...)
	}
	if width < 2 || (header != nil && len(header) != width) || slices.ContainsFunc(rows, func(r row) bool { return len(r.cells) != len(rows[0].cells) }) {
		return nil
	}
	columns, actual, start := t.matrixNames(header, rows, width)
	if columns == nil {
		return nil
	}
	m := &api.Confusion{Classes: slices.Clone(actual), Cells: []api.ConfusionCell{}}
	predicted := make([]int, len(columns))
	for j, name := range columns {
		// Never occurs as an actual class.
		predicted[j] = slices.Index(m.Classes, name)
		if predicted[j] < 0 {
			predicted[j] = len(m.Classes)
			m.Classes = append(m.Classes, name)
		}
	}
	ones := true // on the diagonal, as in a correlation matrix
	grouped := !slices.ContainsFunc(rows, func(r row) bool {
		return slices.ContainsFunc(r.cells[start:width], func(cell string) bool { return !wholeNumber().MatchString(cell) })
	})
	for i, r := range rows {
		if !slices.ContainsFunc(r.cells[start:width], func(cell string) bool { return !strings.EqualFold(cell, "nan") }) {
			continue // normalized row of a class without samples
		}
		for j, cell := range r.cells[start:width] {
			if grouped {
				cell = letters(cell)
			}
			v, is := t.number(cmp.Or(cell, "0"))
			if !is || v < 0 {
				if t.namedConfusion() {
					t.note(r.line, message.New("media.bad_cell", "file", t.file, "line", r.line, "column", message.Clip(columns[j], 40), "text", message.Clip(cell, 40)))
				}
				return nil
			}
			ones = ones && (predicted[j] != i || v == 1)
			if v > 0 {
				m.Cells = append(m.Cells, api.ConfusionCell{Actual: i, Predicted: predicted[j], Count: v})
			}
		}
	}
	if ones && !t.namedConfusion() {
		return nil
	}
	return withAccuracy(m)
}

// matrixNames returns the classes of the columns and of the rows, and the first column of counts.
// It returns nil if the table is not a matrix.
func (t *table) matrixNames(header []string, rows []row, width int) (columns, actual []string, start int) {
	if len(rows) > maxClasses || width > maxClasses {
		return nil, nil, 0
	}
	name := func(cell string) string { text, _ := t.class(cell); return text }
	for _, r := range rows {
		actual = append(actual, name(r.cells[0]))
	}
	for j := range width {
		if header == nil {
			columns = append(columns, strconv.Itoa(j))
		} else {
			columns = append(columns, name(header[j]))
		}
	}
	shared := 0
	for _, c := range columns[1:] {
		if slices.Contains(actual, c) {
			shared++
		}
	}
	named := t.namedConfusion()
	distinct := len(slices.Compact(slices.Sorted(slices.Values(actual)))) == len(actual)
	_, numeric := t.number(rows[0].cells[0])
	sharesClasses := header != nil && distinct && shared >= 2
	sharesAll := shared == len(rows) && shared == width-1
	startsWithClasses := func() bool {
		return !numeric || len(rows) != width || slices.Equal(actual[:shared], columns[1:shared+1]) || header[0] == ""
	}
	hasRowNames := distinct && (!numeric || header != nil)
	switch {
	case sharesClasses && (sharesAll || (named && startsWithClasses())):
		return columns[1:], actual, 1
	case named && len(rows) == width && numeric:
		return columns, columns, 0
	case named && len(rows) == width-1 && hasRowNames:
		// true_cat versus pred_cat.
		return actual, actual, 1
	}
	return nil, nil, 0
}

func isTotal(name string) bool {
	return slices.Contains([]string{"all", "total", "sum", "합계"}, letters(name))
}

func withAccuracy(m *api.Confusion) *api.Confusion {
	right, all := 0.0, 0.0
	for _, c := range m.Cells {
		if c.Count != math.Trunc(c.Count) {
			return m
		}
		all += c.Count
		if c.Actual == c.Predicted {
			right += c.Count
		}
	}
	if all > 0 {
		m.Accuracy = new(right / all)
	}
	return m
}
