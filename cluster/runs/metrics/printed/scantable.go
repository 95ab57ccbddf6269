package printed

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// printedTable reads tables in the output, whose values are named by an earlier line:
//
//	Class  Images  Instances  Box(P     R  mAP50  mAP50-95)
//	  all     128        929   0.64  0.54   0.61       0.45
//
// Cells are aligned from the right, because a logger may print a prefix. Only rows of an epoch and
// rows that summarize all classes are read.
type printedTable struct {
	columns   []tableColumn
	separator byte
	classes   bool // each row is a class, so the table is an evaluation

	task    string // prefix for COCO's metrics, such as "segm_"
	rounded bool   // the next table is detectron2's, which it repeats with more digits
}

// tableColumn is one column of a printed table.
type tableColumn struct {
	name string
	*word
}

// barAfterCells matches the progress bar that YOLO appends to a header or row.
var barAfterCells = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`:\s+\d{1,3}%`) })

// cellSeparator returns the separator of a line that may be a header: '|', ',', ' ', or 0.
func cellSeparator(text []byte) byte {
	text = bytes.TrimSpace(withoutBar(text))
	switch {
	case bytes.HasSuffix(text, []byte("|")) || bytes.HasSuffix(text, []byte("│")):
		return '|'
	case bytes.Contains(text, []byte("  ")) || bytes.Contains(text, []byte("\t")):
		return ' '
	case bytes.Count(text, []byte(",")) >= 2 && !bytes.Contains(text, []byte(", ")):
		return ','
	}
	return 0
}

func withoutBar(text []byte) []byte {
	if bytes.IndexByte(text, '%') >= 0 {
		if at := barAfterCells().FindIndex(text); at != nil {
			return text[:at[0]]
		}
	}
	return text
}

func tableCells(text []byte, separator byte) [][]byte {
	text = withoutBar(text)
	switch separator {
	case ' ':
		return bytes.Fields(text)
	case '|':
		text = bytes.Trim(bytes.ReplaceAll(text, []byte("│"), []byte("|")), "| \t")
	default:
		text = text[bytes.LastIndex(text, []byte(": "))+1:] // after a logger's prefix
	}
	cells := bytes.Split(text, []byte{separator})
	for i := range cells {
		cells[i] = bytes.TrimSpace(cells[i])
	}
	return cells
}

// head takes a line without values, and reports whether it is the header of a table.
func (t *printedTable) head(text []byte, words lexicon) bool {
	next := printedTable{separator: cellSeparator(text), task: t.task}
	if next.separator == 0 {
		return false
	}
	if t.rounded && next.separator == '|' {
		t.rounded = false
		t.columns = nil
		return false
	}
	results := 0
	var group string // Ultralytics: Box(P R mAP50) Mask(P R mAP50)
	for _, cell := range tableCells(text, next.separator) {
		if name, rest, opens := bytes.Cut(cell, []byte("(")); opens && !bytes.HasSuffix(cell, []byte(")")) {
			cell = rest
			if results > 0 {
				group = string(name) + "_"
			}
		} else if !opens {
			cell = bytes.TrimSuffix(cell, []byte(")"))
		}
		w := words.word(bytes.ReplaceAll(cell, []byte(" "), []byte("_")))
		if _, number := formats.ParseValue(cell, false); number || len(cell) == 0 || w.lower == "info" || bytes.ContainsAny(cell[len(cell)-1:], ":]-") {
			next.columns = nil // a logger's prefix ends here
			results = 0
			continue
		}
		if name := map[string]string{"P": "precision", "R": "recall"}[w.text]; name != "" {
			w = words.word([]byte(name))
		}
		if w.result {
			results++
		}
		name := group + w.text
		if strings.HasPrefix(name, "AP") {
			name = t.task + name
		}
		next.classes = next.classes || w.lower == "class"
		next.columns = append(next.columns, tableColumn{name, w})
	}
	if results == 0 || (results == 1 && next.columns[0].role != roleCounter) {
		return false
	}
	*t = next
	return true
}

// row returns the values of a line that is a row of the latest table. counter is its epoch or step,
// as a line of ordinary output, or nil.
func (t *printedTable) row(text []byte) (l printedLine, counter []byte, is bool) {
	if len(t.columns) == 0 {
		return l, nil, false
	}
	cells := tableCells(text, t.separator)
	if len(cells) < len(t.columns) {
		return l, nil, false
	}
	summary := true
	for i, cell := range cells[len(cells)-len(t.columns):] {
		c := t.columns[i]
		v, number := formats.ParseValue(cell, false)
		switch {
		case c.role == roleCounter && counter == nil:
			counter = slices.Concat([]byte(c.text+" "), cell)
		case c.result && !number:
			return printedLine{}, nil, false
		case c.result:
			l.values = append(l.values, printedValue{name: c.name, value: v, average: v, decimal: true, result: true, loss: c.loss})
		case i == 0 && (!number || t.classes):
			summary = newWord(string(cell)).summarizes()
		}
	}
	if t.classes {
		l.tag = "val"
	}
	if !summary {
		l.values = nil
	}
	return l, counter, true
}

// cocoTask matches the end of a line that says which annotations are evaluated next.
var cocoTask = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?:IoU metric: |annotation type \*|Task: |(Evaluation results for ))(bbox|segm|keypoints)[*:]?\s*$`)
})

// cocoLine matches a line of the summary that pycocotools prints.
var cocoLine = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\((A[PR])\) @\[ *(?:IoU|OKS)=([\d.:]+) *\| *area= *(\w+) *\| *maxDets= *(\d+).*?\] *= *(-?[\d.]+)`)
})

// coco returns the value in a line of COCO's summary, under the name that papers use: AP, AP50,
// AP_small, AR100. It also notes which kind of annotation the next summary is about.
func (t *printedTable) coco(text []byte) (l printedLine, is bool) {
	if end := bytes.TrimRight(text, "*: "); bytes.HasSuffix(end, []byte("bbox")) || bytes.HasSuffix(end, []byte("segm")) || bytes.HasSuffix(end, []byte("keypoints")) {
		if m := cocoTask().FindSubmatch(text); m != nil {
			t.task = strings.TrimPrefix(string(m[2])+"_", "bbox_")
			t.rounded = m[1] != nil
		}
	}
	if !bytes.Contains(text, []byte(") @[")) {
		return l, false
	}
	m := cocoLine().FindSubmatch(text)
	if m == nil {
		return l, true
	}
	name := t.task + string(m[1])
	threshold, err := strconv.ParseFloat(string(m[2]), 64)
	switch {
	case err == nil:
		name += strconv.FormatFloat(100*threshold, 'f', 0, 64)
	case string(m[1]) == "AR" && string(m[3]) == "all":
		name += string(m[4])
	}
	if string(m[3]) != "all" {
		name += "_" + string(m[3])
	}
	if v, ok := formats.ParseValue(m[5], false); ok && v >= 0 { // -1 stands for no objects of that size
		l.values = []printedValue{{name: name, value: v, average: v, decimal: true, result: true}}
	}
	l.tag = "val"
	return l, true
}
