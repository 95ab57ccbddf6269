package results

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// mediaFlags select the media of a run.
type mediaFlags struct {
	cmd                *cobra.Command
	dir, table, sample string
	step               float64
}

func addMediaFlags(c *cobra.Command) *mediaFlags {
	f := &mediaFlags{cmd: c}
	c.Flags().StringVar(&f.dir, "dir", "", "list the media in this directory by step")
	c.Flags().Float64Var(&f.step, "step", 0, "list the media of this step or epoch")
	c.Flags().StringVar(&f.sample, "sample", "", "list the media of this sample")
	c.Flags().StringVar(&f.table, "table", "", "show the confusion matrix and average precision of this CSV file, or its first rows")
	return f
}

func (f *mediaFlags) given() bool {
	return slices.ContainsFunc([]string{"dir", "step", "sample", "table"}, f.cmd.Flags().Changed)
}

// show prints the selected media.
func (f *mediaFlags) show(ctx context.Context, ios *term.IO, c *client.Client, q client.FilesQuery) error {
	if f.table != "" {
		return showTable(ctx, ios, c, q, f.table)
	}
	all, err := allMedia(ctx, c, q)
	if err != nil {
		return err
	}
	only := url.Values{}
	if f.cmd.Flags().Changed("step") {
		only.Set("step", decimal(f.step))
	}
	if f.cmd.Flags().Changed("sample") {
		only.Set("sample", f.sample)
	}
	return listMediaFiles(ctx, ios, c, q, all, f.dir, only)
}

func allMedia(ctx context.Context, c *client.Client, q client.FilesQuery) (api.Media, error) {
	for {
		all, err := c.Media(ctx, q)
		if err != nil || !all.Listing { // each request lists for up to a second
			return all, err
		}
	}
}

func decimal(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

func listSeries(ios *term.IO, all api.Media) error {
	t := term.NewTable(ios.Stdout, "DIR", "KIND", "STEPS", "SAMPLES", "FILES", "LATEST")
	t.Optional("LATEST")
	for _, s := range all.Series {
		steps := "-"
		if n := len(s.Steps); n > 0 {
			steps = s.Axis + " " + strings.Join(slices.Compact([]string{decimal(s.Steps[0]), decimal(s.Steps[n-1])}), " to ")
		}
		t.Row(s.Dir, s.Kind, steps, strconv.Itoa(s.SampleCount), strconv.Itoa(s.Files), s.Newest.Path)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if all.Note != "" {
		_, _ = fmt.Fprintln(ios.Stderr, term.Plain(all.Note))
	}
	ios.Hint("List the files of a series: cvlab files %d --dir DIR\nTo view them, open the run's Media tab in the web UI", all.Experiment)
	return nil
}

func listMediaFiles(ctx context.Context, ios *term.IO, c *client.Client, q client.FilesQuery, all api.Media, dir string, only url.Values) error {
	found := api.MediaFiles{Files: []api.MediaFile{}}
	known := dir == ""
	t := term.NewTable(ios.Stdout, "STEP", "SAMPLE", "PATH", "ATTEMPT", "SIZE")
	for _, s := range all.Series {
		if dir != "" && s.Dir != path.Clean(dir) {
			continue
		}
		known = true
		for offset := 0; s.Axis != "" || !only.Has("step"); {
			page, err := c.MediaFiles(ctx, q, s.ID, only, offset)
			if err != nil {
				return err
			}
			for _, f := range page.Files {
				step := "-"
				if s.Axis != "" {
					step = s.Axis + " " + decimal(f.Step)
				}
				t.Row(step, cmp.Or(f.Sample, "-"), f.Path, strconv.Itoa(f.Attempt), term.Size(uint64(f.Size)))
			}
			found.Files = append(found.Files, page.Files...)
			offset += len(page.Files)
			if offset >= page.Total || len(page.Files) == 0 {
				break
			}
		}
	}
	found.Total = len(found.Files)
	switch {
	case !known:
		return fmt.Errorf("run %d has no media in %s\nList its series with: cvlab files %d", q.ID, term.Plain(dir), q.ID)
	case ios.JSON:
		return ios.PrintJSON(found)
	case found.Total == 0:
		_, err := fmt.Fprintf(ios.Stdout, "No matching files. List the series with: cvlab files %d\n", q.ID)
		return err
	}
	if err := t.Flush(); err != nil {
		return err
	}
	ios.Hint("Download a file: cvlab get %d PATH --attempt ATTEMPT", q.ID)
	return nil
}

// matrixShown is the number of classes that fit on a terminal as a matrix. With more classes, the
// most frequent errors are shown instead.
const matrixShown = 20

func showTable(ctx context.Context, ios *term.IO, c *client.Client, q client.FilesQuery, file string) error {
	q.Limit = 20
	got, err := c.Table(ctx, q, path.Clean(file))
	if err != nil {
		return err
	}
	if ios.JSON {
		return ios.PrintJSON(got)
	}
	for _, n := range got.Notes {
		_, _ = fmt.Fprintln(ios.Stderr, term.Plain(n.Text))
	}
	if m := got.Confusion; m != nil {
		if err := printRows(ios, confusionRows(m)); err != nil {
			return err
		}
		if m.Accuracy != nil {
			_, _ = fmt.Fprintf(ios.Stdout, "accuracy %.4f\n", *m.Accuracy)
		}
	}
	if got.MeanAP != nil {
		rows := [][]string{{"CLASS", "AVERAGE PRECISION"}}
		for _, curve := range got.Curves {
			rows = append(rows, []string{cmp.Or(curve.Class, "-"), fmt.Sprintf("%.4f", curve.AP)})
		}
		return printRows(ios, append(rows, []string{"mean", fmt.Sprintf("%.4f", *got.MeanAP)}))
	}
	if got.Confusion != nil {
		return nil
	}
	if err := printRows(ios, append([][]string{got.Columns}, got.Rows...)); err != nil {
		return err
	}
	ios.Hint("%s. Download the file: cvlab get %d %s", term.Count(got.Total, "row"), q.ID, term.Plain(file))
	return nil
}

func confusionRows(m *api.Confusion) [][]string {
	if len(m.Classes) > matrixShown {
		rows := [][]string{{"ACTUAL", "PREDICTED", "COUNT"}}
		for _, c := range slices.SortedStableFunc(slices.Values(m.Cells), func(a, b api.ConfusionCell) int { return cmp.Compare(b.Count, a.Count) }) {
			if c.Actual != c.Predicted && len(rows) <= matrixShown {
				rows = append(rows, []string{m.Classes[c.Actual], m.Classes[c.Predicted], decimal(c.Count)})
			}
		}
		return rows
	}
	rows := [][]string{append([]string{"ACTUAL / PREDICTED"}, m.Classes...)}
	for _, class := range m.Classes {
		rows = append(rows, append([]string{class}, slices.Repeat([]string{"0"}, len(m.Classes))...))
	}
	for _, c := range m.Cells {
		rows[c.Actual+1][c.Predicted+1] = decimal(c.Count)
	}
	return rows
}

// printRows prints rows of varying length. The first row is the header.
func printRows(ios *term.IO, rows [][]string) error {
	width := len(slices.MaxFunc(rows, func(a, b []string) int { return len(a) - len(b) }))
	full := func(row []string) []string {
		cells := make([]string, max(width, 1))
		for i, cell := range row {
			cells[i] = term.Plain(cell)
		}
		return cells
	}
	t := term.NewTable(ios.Stdout, full(rows[0])...)
	for _, row := range rows[1:] {
		t.Row(full(row)...)
	}
	return t.Flush()
}
