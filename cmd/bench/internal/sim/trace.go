// Package sim replays job traces in virtual time through cvlab's own state machine and planner,
// and, for comparison, through first come, first served and EASY backfill.
package sim

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/deveronica/cvlab/fsm"
)

// Job is one line of a trace. Run never exceeds Limit, which is 0 for no limit.
type Job struct {
	Submit, Run, Limit time.Duration
	GPUs               int
	User               string
	// Resumable jobs may be paused. Jobs with Progress report it from reportAfter on.
	Resumable, Progress bool
}

// Trace lists jobs in file order, which need not be submission order.
type Trace []Job

// with returns a copy of the trace in which change has been applied to every job.
func (t Trace) with(change func(*Job)) Trace {
	t = slices.Clone(t)
	for i := range t {
		change(&t[i])
	}
	return t
}

// Lab describes a set of identical machines.
type Lab struct{ Nodes, GPUs int }

// split returns the number of machines that a job runs on and the number of GPUs on each. It
// returns 0 machines if the job does not fit.
func (l Lab) split(gpus int) (nodes, each int) {
	for nodes = 1; nodes <= min(l.Nodes, fsm.MaxGang); nodes++ {
		if gpus%nodes == 0 && gpus/nodes <= l.GPUs {
			return nodes, gpus / nodes
		}
	}
	return 0, 0
}

// submissions returns the job indexes in submission order. Adjacent jobs that differ only in what
// a submission does not reveal, run time and progress reports, form one sweep.
func (t Trace) submissions() (all [][]int) {
	order := make([]int, len(t))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(t[a].Submit, t[b].Submit) })
	var before Job
	for _, i := range order {
		j := t[i]
		j.Run = 0
		j.Progress = false
		if j != before || len(all[len(all)-1]) == fsm.MaxBatch {
			all = append(all, nil)
			before = j
		}
		all[len(all)-1] = append(all[len(all)-1], i)
	}
	return all
}

const (
	columns = "submit_s,run_s,gpus,user,limit_s"
	// maxSeconds is large enough for submission times given as Unix timestamps.
	maxSeconds = 3e9
)

// ReadTrace reads CSV as written by programs and spreadsheets. The columns may be in any order,
// resumable and progress are optional, and unknown columns are ignored.
func ReadTrace(r io.Reader, lab Lab) (Trace, error) {
	data, err := io.ReadAll(transform.NewReader(r, unicode.BOMOverride(transform.Nop)))
	if err != nil {
		return nil, fmt.Errorf("read the trace: %w", err)
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data))
	rows := csv.NewReader(strings.NewReader(text))
	if i := strings.IndexAny(text, ",;\t"); i >= 0 {
		rows.Comma = rune(text[i])
	}
	rows.FieldsPerRecord = -1
	rows.TrimLeadingSpace = rows.Comma != '\t'
	var header []string
	var trace Trace
	for {
		row, err := rows.Read()
		switch {
		case errors.Is(err, io.EOF) && len(trace) == 0:
			return nil, fmt.Errorf("the trace has no jobs: write the line %s, and a line for each job", columns)
		case errors.Is(err, io.EOF):
			return trace, nil
		case err != nil:
			return nil, fmt.Errorf("%w; save the trace as CSV", err)
		}
		switch all := strings.TrimSpace(strings.Join(row, "")); {
		case all == "" || (header == nil && all == "sep="):
		case header == nil:
			header, err = readHeader(row)
		default:
			var j Job
			j, err = readJob(header, row, rows.Comma == ';', lab)
			trace = append(trace, j)
		}
		if err != nil {
			line, _ := rows.FieldPos(0)
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
	}
}

func readHeader(row []string) ([]string, error) {
	for i := range row {
		row[i] = strings.ToLower(strings.TrimSpace(row[i]))
	}
	for name := range strings.SplitSeq(columns, ",") {
		if !slices.Contains(row, name) {
			return nil, fmt.Errorf("the column %s is missing: start the trace with %s", name, columns)
		}
	}
	return row, nil
}

func readJob(header, row []string, decimalComma bool, lab Lab) (j Job, err error) {
	if len(row) > len(header) && strings.TrimSpace(strings.Join(row[len(header):], "")) != "" {
		return j, fmt.Errorf("it has %d cells, and the header %d: write numbers without separators, and quote names", len(row), len(header))
	}
	cell := func(name string) string {
		if i := slices.Index(header, name); i >= 0 && i < len(row) {
			return strings.TrimSpace(row[i])
		}
		return ""
	}
	number := func(name string) float64 {
		text := cell(name)
		if decimalComma {
			text = strings.Replace(text, ",", ".", 1)
		}
		n, bad := strconv.ParseFloat(text, 64)
		if bad != nil || math.IsNaN(n) || n < 0 || n > maxSeconds {
			err = cmp.Or(err, fmt.Errorf("%s is %.40q: write a number from 0 to %.0f", name, cell(name), maxSeconds))
			return 0
		}
		return n
	}
	duration := func(name string) time.Duration { return time.Duration(math.Round(number(name)*1e6)) * time.Microsecond }
	flag := func(name string) bool {
		switch strings.ToLower(strings.Replace(cell(name), ",", ".", 1)) {
		case "1", "1.0", "true", "yes":
			return true
		case "", "0", "0.0", "false", "no":
		default:
			err = cmp.Or(err, fmt.Errorf("%s is %.40q: write 0 or 1", name, cell(name)))
		}
		return false
	}
	gpus := number("gpus")
	j = Job{Submit: duration("submit_s"), Run: duration("run_s"), GPUs: int(gpus), User: cell("user")}
	j.Resumable, j.Progress = flag("resumable"), flag("progress")
	if cell("limit_s") != "" {
		j.Limit = duration("limit_s")
	}
	if j.Limit > 0 {
		j.Run = min(j.Run, j.Limit)
	}
	switch nodes, _ := lab.split(j.GPUs); {
	case err != nil:
	case j.GPUs < 1 || float64(j.GPUs) != gpus:
		err = fmt.Errorf("gpus is %.40q: write a whole number from 1", cell("gpus"))
	case nodes == 0:
		err = fmt.Errorf("%d GPUs cannot be divided evenly among %d machines with %d: change --nodes or --gpus", j.GPUs, lab.Nodes, lab.GPUs)
	case j.User == "":
		err = errors.New("user is empty: write a name")
	}
	return j, err
}
