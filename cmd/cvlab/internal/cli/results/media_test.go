package results

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

func TestSeriesAreListed(t *testing.T) {
	var out bytes.Buffer
	ios := &term.IO{Stdout: &out, Stderr: new(bytes.Buffer)}
	err := listSeries(ios, api.Media{Series: []api.MediaSeries{
		{Dir: "vis\x1b[2J", Kind: "image", Axis: "epoch", Steps: []float64{1, 2, 30}, SampleCount: 4, Files: 12, Newest: api.MediaFile{Path: "a.png"}},
		{Dir: ".", Kind: "table", SampleCount: 1, Files: 1, Newest: api.MediaFile{Path: "p.csv"}},
	}})
	if got := strings.Join(strings.Fields(out.String()), " "); err != nil || !strings.Contains(got, "vis\ufffd[2J image epoch 1 to 30 4 12 a.png . table - 1 1 p.csv") {
		t.Errorf("%q, %v", got, err)
	}
}

func TestALargeMatrixIsToldByItsMistakes(t *testing.T) {
	m := &api.Confusion{Classes: []string{"cat", "dog"}, Cells: []api.ConfusionCell{{Count: 9}, {Predicted: 1, Count: 2}, {Actual: 1, Count: 3}}}
	if got := fmt.Sprint(confusionRows(m)[1:]); got != "[[cat 9 2] [dog 3 0]]" {
		t.Errorf("a small matrix is %s", got)
	}
	m.Classes = append(m.Classes, make([]string, matrixShown)...)
	if got := fmt.Sprint(confusionRows(m)[1:]); got != "[[dog cat 3] [cat dog 2]]" {
		t.Errorf("a large matrix is %s", got)
	}
}
