package table

import (
	"fmt"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// joinEvaluations moves the values of evaluations into the row of their trainings. They keep their
// own row if joining would hide something: another kind of evaluation of the same trainings, a
// value of the training, or evaluations that are not averaged or not comparable.
func (b *builder) joinEvaluations(p *present.Presenter, groups [][]int) {
	rowOf := map[string]int{}
	for g, members := range groups {
		for _, i := range members {
			rowOf[analysis.ListRuns(b.runs[i])] = g
		}
	}
	evaluations := map[int][]int{} // rows by the row of their trainings
	for g, members := range groups {
		if target, ok := b.evaluatedRow(p, members, rowOf); ok && target != g {
			evaluations[target] = append(evaluations[target], g)
		}
	}
	joined := map[int]bool{}
	for target, rows := range evaluations {
		isEvaluation := p.Evaluated(b.runs[groups[target][0]]) != nil
		if len(rows) == 1 && !isEvaluation && b.join(&b.out.Rows[target], b.out.Rows[rows[0]]) {
			joined[rows[0]] = true
		}
	}
	var rest []api.TableRow
	for g, row := range b.out.Rows {
		if !joined[g] {
			rest = append(rest, row)
		}
	}
	if len(joined) > 0 {
		b.out.Rows = rest
	}
}

// evaluatedRow returns the row that averages the trainings of some evaluations, if there is one.
func (b *builder) evaluatedRow(p *present.Presenter, members []int, rowOf map[string]int) (row int, ok bool) {
	for n, i := range members {
		training := p.Evaluated(b.runs[i])
		if training == nil {
			return 0, false
		}
		g, isAveraged := rowOf[analysis.ListRuns(training)]
		if !isAveraged || (n > 0 && g != row) {
			return 0, false
		}
		row = g
	}
	return row, len(members) > 0
}

// join adds the cells of a row of evaluations to that of their trainings, and reports whether it
// could.
func (b *builder) join(training *api.TableRow, evaluation api.TableRow) bool {
	hasRemarks := evaluation.Count != fmt.Sprint(len(evaluation.Runs))
	if hasRemarks {
		return false
	}
	for c, cell := range evaluation.Cells {
		if cell.N > 0 && training.Cells[c].N > 0 {
			return false
		}
	}
	if !slices.ContainsFunc(evaluation.Cells, func(cell api.TableCell) bool { return cell.N > 0 }) {
		return false
	}
	for c, cell := range evaluation.Cells {
		if cell.N == 0 {
			continue
		}
		isCounted := cell.N < len(evaluation.Runs) // addCells has added the count
		if cell.N != len(training.Runs) && !isCounted {
			cell.Text += fmt.Sprintf(" (n=%d)", cell.N)
		}
		training.Cells[c] = cell
	}
	for _, setting := range evaluation.Settings {
		if strings.HasPrefix(setting.Key, analysis.EvalPrefix) {
			i := slices.Index(b.out.By, setting.Key)
			training.Labels[i] = evaluation.Labels[i]
			training.Settings = append(training.Settings, setting)
		}
	}
	training.Evaluations = evaluation.Runs
	return true
}
