package metrics

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats/eventtest"
)

// csvOf builds a table from columns of the form "name value value ...".
func csvOf(columns ...string) string {
	var b strings.Builder
	for row := range strings.Fields(columns[0]) {
		if row == 0 {
			b.WriteString("step")
		} else {
			fmt.Fprint(&b, row)
		}
		for _, c := range columns {
			b.WriteString("," + strings.Fields(c)[row])
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func TestGapsAreNotDivergence(t *testing.T) {
	const healthy = "loss 6 5 4 3 2 1"
	for name, c := range map[string]struct {
		columns []string
		want    string // the last value of each series with its step, or where it diverged
	}{
		"validated every other epoch": {[]string{healthy, "val_loss 9 nan 8 nan 7 nan"}, "loss 1@6 val_loss 7@5"},
		"validated once so far":       {[]string{healthy, "val_loss 9 nan nan nan nan nan"}, "loss 1@6 val_loss 9@1"},
		"sparse without a loss":       {[]string{"val_acc nan nan nan 2 nan nan"}, "val_acc 2@4"},
		"a column that is never used": {[]string{"acc 1 2 3", "val_loss nan nan nan"}, "acc 3@3 val_loss NaN@3"},
		"a loss that is never used":   {[]string{"aux_loss nan nan nan", "loss 3 2 1"}, "aux_loss NaN@3 loss 1@3"},
		"the row of a final test":     {[]string{"loss 3 2 nan", "test_acc nan nan 7"}, "loss 2@2 test_acc 7@3"},
		"a second phase":              {[]string{"fine_loss nan nan 2 1", "pre_loss 3 2 nan nan"}, "fine_loss 1@4 pre_loss 2@2"},
		"the loss stays NaN":          {[]string{"loss 3 2 nan nan", "val_acc 5 6 1 1"}, "loss since 3 val_acc 1@4"},
		"and a test follows":          {[]string{"loss 3 nan nan nan", "test_acc nan nan nan 1"}, "loss since 2 test_acc 1@4"},
		"after one bad step":          {[]string{"loss 3 nan 2 nan nan"}, "loss since 4"},
		"the loss is always NaN":      {[]string{"loss nan nan", "val_acc 1 1"}, "loss since 1 val_acc 1@2"},
		"only validation diverges":    {[]string{healthy, "val_loss 9 8 7 nan nan nan"}, "loss 1@6 val_loss since 4"},
		"an infinity is never a gap":  {[]string{healthy, "val_loss 9 nan 8 nan 7 inf"}, "loss 1@6 val_loss since 6"},
		"the only metric stays NaN":   {[]string{"score 1 2 nan nan"}, "score since 3"},
	} {
		p := newPlace(t)
		p.write("log.csv", csvOf(c.columns...))
		p.end()
		var got []string
		for _, s := range p.run.Series() {
			if math.IsNaN(s.Since) {
				got = append(got, fmt.Sprintf("%s %v@%v", s.Key, s.All.Last, s.LastStep))
			} else {
				got = append(got, fmt.Sprintf("%s since %v", s.Key, s.Since))
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOverlappingEventFiles(t *testing.T) {
	loss := func(wall float64, step int64, v float64) []byte {
		return eventtest.Event(wall, step, eventtest.Scalar{Tag: "loss", Value: v})
	}
	// An Event whose session_log has the status START.
	purge := protowire.AppendBytes(protowire.AppendTag(eventtest.Event(10, 3), 7, protowire.BytesType), []byte{8, 1})
	first := eventtest.File(loss(1, 1, 9), loss(2, 2, 8), loss(3, 3, 7), eventtest.Event(3, 3, eventtest.Scalar{Tag: "acc", Value: 1}), loss(4, 4, 1))
	for name, c := range map[string]struct {
		second []byte
		want   string
	}{
		"purge_step":          {eventtest.File(purge, loss(11, 4, 5)), "loss: 1=9 2=8 4=5\n"},
		"resumed without it":  {eventtest.File(loss(11, 3, 6), loss(12, 4, 5)), "acc: 3=1\nloss: 1=9 2=8 3=6 4=5\n"},
		"evaluated once more": {eventtest.File(loss(11, 4, 5)), "acc: 3=1\nloss: 1=9 2=8 3=7 4=1 4=5\n"},
	} {
		p := newPlace(t)
		p.write("events.out.tfevents.1.h", string(first))
		p.write("events.out.tfevents.2.h", string(c.second))
		p.end()
		if got := p.brief(); got != c.want {
			t.Errorf("%s: got\n%swant\n%s", name, got, c.want)
		}
	}
}

// shipped is a directory whose files came with the code.
type shipped struct {
	Dir
	files map[string]runs.Input
}

func (s shipped) Inputs(context.Context) map[string]runs.Input { return s.files }

func TestShippedRowsAreNotTheRuns(t *testing.T) {
	const old = "epoch,acc\n1,0.980\n2,0.990\n"
	for name, c := range map[string]struct {
		file, was string
		versions  []string
		want      string
	}{
		"appended":              {"log.csv", old, []string{old + "1,0.5\n"}, "acc: 1=0.5\n"},
		"replaced":              {"log.csv", old, []string{"epoch,acc\n1,0.5\n2,0.6\n3,0.7\n4,0.8\n"}, "acc: 1=0.5 2=0.6 3=0.7 4=0.8\n"},
		"loaded and saved":      {"log.csv", old, []string{"epoch,acc,f1\n1,0.98,\n2,0.99,\n3,0.5,0.25\n"}, "acc: 3=0.5\nf1: 3=0.25\n"},
		"reproduced":            {"log.csv", old, []string{old}, "acc: 1=0.98 2=0.99\n"},
		"reproduced, and more":  {"log.csv", old, []string{"epoch,acc\n1,0.980\n", old + "3,1\n"}, "acc: 1=0.98 2=0.99 3=1\n"},
		"a list that has grown": {"history.json", `[{"epoch":1,"acc":0.99}]`, []string{`[{"epoch":1,"acc":0.99},{"epoch":1,"acc":0.5}]`}, "acc: 1=0.5\n"},
	} {
		p := newPlace(t)
		file := runs.Input{Origin: runs.FromSubmission, Size: int64(len(c.was))}
		err := Fingerprint(c.file, strings.NewReader(c.was), &file, true)
		if err == nil {
			p.run, err = Open(shipped{Dir(p.dir), map[string]runs.Input{c.file: file}}, p.cache, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range c.versions {
			p.write(c.file, text)
			p.update(true)
		}
		if p.end(); p.brief() != c.want {
			t.Errorf("%s: got\n%swant\n%s", name, p.brief(), c.want)
		}
	}
}
