package media

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Common column names, in the format that table.column expects.
const (
	actualNames    = "ytrue truelabel trueclass groundtruth gt gtlabel gtclass actual actuallabel actualclass truth true target targets label labels y class 정답 실제 레이블 라벨"
	predictedNames = "ypred prediction predictions predicted predictedlabel predictedclass predlabel predclass pred preds yhat 예측"
	scoreNames     = "score scores yscore yprob yproba probability prob proba probs confidence conf predprob predscore logit 점수 확률 신뢰도"
	countNames     = "count counts npredictions n freq frequency 개수"
)

// predictions holds the rows of a table that compares a model's predictions with the ground truth.
type predictions struct {
	classes []string
	list    []prediction
	// perClass is set if there is a score for each class. Otherwise there is at most one score.
	perClass bool
}

type prediction struct {
	actual, predicted int // class indexes; predicted is -1 if absent
	weight            float64
	scores            []float64
}

// predictions reads a table with labels and either predictions or scores. It returns nil for other
// tables.
func (t *table) predictions() *predictions {
	actual := t.column(actualNames)
	predicted := t.column(predictedNames)
	score := t.column(scoreNames)
	weight := t.column(countNames)
	if actual < 0 {
		return nil
	}
	labels, discrete := t.classesIn(actual)
	if !discrete || len(labels) == 0 {
		return nil // a regression
	}
	perClass := t.scoreColumns(labels)
	names := maps.Clone(labels)
	if predicted >= 0 {
		if said, discrete := t.classesIn(predicted); discrete {
			maps.Copy(names, said)
		} else if score < 0 {
			predicted, score = -1, predicted // "prediction" holds probabilities
		} else {
			predicted = -1
		}
	}
	hasBinaryScores := score >= 0 && len(labels) == 2 && len(t.rows) > 2
	if predicted < 0 && perClass == nil && !hasBinaryScores {
		return nil
	}
	for class := range perClass {
		names[class] = true
	}
	if len(names) > maxClasses {
		t.note(0, message.New("media.many_classes", "file", t.file, "limit", maxClasses))
		return nil
	}
	p := &predictions{classes: slices.SortedFunc(maps.Keys(names), natural)}
	var scores []int
	p.perClass = len(perClass) == len(names)
	if p.perClass {
		for _, class := range p.classes {
			scores = append(scores, perClass[class])
		}
	} else if score >= 0 {
		scores = []int{score}
	}
	p.read(t, actual, predicted, weight, scores)
	if len(p.list) == 0 {
		return nil
	}
	return p
}

// classesIn returns the distinct values of a column, and whether they are classes rather than
// measurements.
func (t *table) classesIn(column int) (map[string]bool, bool) {
	cells, names := map[string]bool{}, map[string]bool{}
	for _, r := range t.rows {
		if len(r.cells) != len(t.header) || r.cells[column] == "" || cells[r.cells[column]] {
			continue
		}
		name, discrete := t.class(r.cells[column])
		if !discrete {
			return nil, false
		}
		cells[r.cells[column]], names[name] = true, true
	}
	return names, true
}

// scoreColumns finds a score column for each label, such as prob_cat, score_0, p0 or just cat. It
// returns nil unless every label has one.
func (t *table) scoreColumns(labels map[string]bool) map[string]int {
	for _, prefix := range []string{"probability", "proba", "prob", "score", "logit", "conf", "p", ""} {
		columns := map[string]int{}
		for i, name := range t.header {
			if len(name) <= len(prefix) || !strings.EqualFold(name[:len(prefix)], prefix) {
				continue
			}
			rest := strings.TrimLeft(name[len(prefix):], joiners)
			if class, _ := t.class(rest); labels[class] || (prefix != "" && len(rest) < len(name)-len(prefix)) {
				columns[class] = i
			}
		}
		missing := len(labels) < 2
		for class := range labels {
			_, found := columns[class]
			missing = missing || !found
		}
		// Without a prefix, a precomputed matrix has the same header, but only one row per class.
		if !missing && (prefix != "" || len(t.rows) > len(labels)+1) {
			return columns
		}
	}
	return nil
}

func (p *predictions) read(t *table, actual, predicted, weight int, scores []int) {
	index := map[string]int{} // by cell text
	classAt := func(r row, column int) (int, bool) {
		cell := r.cells[column]
		if cell == "" {
			t.leaveOut(r, message.New("media.empty_cell", "file", t.file, "line", r.line, "column", t.columnName(column)))
			return 0, false
		}
		i, known := index[cell]
		if !known {
			name, _ := t.class(cell)
			i = slices.Index(p.classes, name)
			index[cell] = i
		}
		return i, true
	}
	for _, r := range t.lastStep(t.fullRows()) {
		x := prediction{predicted: -1, weight: 1}
		ok := false
		x.actual, ok = classAt(r, actual)
		if ok && predicted >= 0 {
			x.predicted, ok = classAt(r, predicted)
		}
		if ok && weight >= 0 {
			x.weight, ok = t.numberAt(r, weight)
		}
		for i := 0; ok && i < len(scores); i++ {
			var v float64
			v, ok = t.numberAt(r, scores[i])
			x.scores = append(x.scores, v)
		}
		if !ok || x.weight <= 0 {
			continue
		}
		if p.perClass && predicted < 0 {
			x.predicted = slices.Index(x.scores, slices.Max(x.scores))
		}
		p.list = append(p.list, x)
	}
}

// lastStep returns the rows of the last epoch if each epoch appends its predictions to the table,
// and adds a note about it.
func (t *table) lastStep(rows []row) []row {
	column := slices.IndexFunc(t.header, formats.IsStep)
	if i := t.column("epoch"); i >= 0 { // a step may count validation batches
		column = i
	}
	if column < 0 || len(rows) == 0 {
		return rows
	}
	last := rows[len(rows)-1].cells[column]
	kept := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.cells[column] != last })
	if len(kept) == 1 { // the column is a row number
		return rows
	}
	if len(kept) < len(rows) {
		t.note(0, message.New("media.last_step", "column", t.columnName(column), "step", message.Clip(last, 40)))
	}
	return kept
}

func (p *predictions) confusion() *api.Confusion {
	if p.list[0].predicted < 0 {
		return nil
	}
	counts := map[[2]int]float64{}
	for _, x := range p.list {
		counts[[2]int{x.actual, x.predicted}] += x.weight
	}
	m := &api.Confusion{Classes: p.classes}
	for at, n := range counts {
		m.Cells = append(m.Cells, api.ConfusionCell{Actual: at[0], Predicted: at[1], Count: n})
	}
	slices.SortFunc(m.Cells, func(a, b api.ConfusionCell) int { return cmp.Or(a.Actual-b.Actual, a.Predicted-b.Predicted) })
	return withAccuracy(m)
}

// curves returns a curve for each class. With two classes, a single score belongs to the positive
// class. Otherwise it is the confidence in the predicted class, as detectors write it.
func (p *predictions) curves() (curves []api.PRCurve) {
	if p.list[0].scores == nil {
		return nil
	}
	positive := p.positive()
	positives, guesses := make([]float64, len(p.classes)), make([][]guess, len(p.classes))
	for _, x := range p.list {
		positives[x.actual] += x.weight
		for i, score := range x.scores {
			class := i
			if positive >= 0 {
				class = positive
			} else if !p.perClass {
				class = x.predicted
			}
			if class >= 0 {
				guesses[class] = append(guesses[class], guess{score, x.weight, x.actual == class})
			}
		}
	}
	for class, name := range p.classes {
		if positives[class] > 0 && (positive < 0 || class == positive) {
			curves = append(curves, curveOf(name, guesses[class], positives[class]))
		}
	}
	return curves
}

// positive returns which of two classes a single score refers to, or -1 if the score refers to the
// predicted class.
func (p *predictions) positive() int {
	if p.perClass || len(p.classes) != 2 {
		return -1
	}
	if p.list[0].predicted < 0 {
		if slices.Contains([]string{"normal", "negative", "neg", "ok", "good", "healthy", "정상"}, strings.ToLower(p.classes[1])) {
			return 0
		}
		return 1 // 1, true, yes and positive all sort second
	}
	low, high := [2]float64{math.Inf(1), math.Inf(1)}, [2]float64{math.Inf(-1), math.Inf(-1)}
	for _, x := range p.list {
		low[x.predicted] = min(low[x.predicted], x.scores[0])
		high[x.predicted] = max(high[x.predicted], x.scores[0])
	}
	for _, class := range []int{1, 0} {
		// A threshold separates the predictions, and the confidence in one of two classes is never
		// below 0.5.
		if high[1-class] <= low[class] && low[1-class] < 0.5 {
			return class
		}
	}
	return -1
}
