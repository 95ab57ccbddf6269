package metrics

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
)

func TestExtremesKnowTheirLines(t *testing.T) {
	const best = "epoch 2 val_acc=0.9"
	// The best line straddles two pieces, and is redrawn by a progress bar.
	head := "starting\r\n\nepoch 1 val_acc=0.5\n"
	filler := strings.Repeat("-\n", (formats.PieceSize-len(head))/2-4)
	output := head + filler + "loading\r\x1b[32m" + best + "\x1b[0m\r\nepoch 3 val_acc=0.9\nepoch 4 val_acc=0.1"
	p := newPlace(t)
	p.write(runs.Output, output)
	p.end()
	p.open() // the lines survive in the index
	s := p.run.Series()[0]
	before := int64(strings.Count(head+filler, "\n"))
	for value, want := range map[float64]struct {
		line int64
		text string
	}{0.9: {before + 1, best}, 0.1: {before + 3, "epoch 4 val_acc=0.1"}} {
		at := p.run.SourceOf(&s, 0, value)
		if text := printed.LastLine([]byte(output[:at.End])); at.Line != want.line || text != want.text {
			t.Errorf("%v is in line %d, %q; want %v", value, at.Line, text, want)
		}
	}
	if at := p.run.SourceOf(&s, 0, 0.5); at != (fsm.RowSource{File: outputFile}) {
		t.Errorf("a value that is no extreme has the source %+v", at)
	}
	if s.Stepped {
		t.Error("its steps are not known to be epochs")
	}
	if text := printed.LastLine([]byte(strings.Repeat("한", 500))); len(text) > 500+len("...") {
		t.Errorf("a line of %d bytes", len(text))
	}
}

func TestBestSoFarIsRecognizedByItsValues(t *testing.T) {
	const acc = "acc 0.512 0.734 0.651 0.802 0.779 0.791"
	for name, c := range map[string]struct {
		columns []string
		want    string
	}{
		"a maximum":              {[]string{acc, "top1 0.512 0.734 0.734 0.802 0.802 0.802"}, "top1"},
		"rounded":                {[]string{acc, "top1 0.51 0.73 0.73 0.80 0.80 0.80"}, "top1"},
		"before its update":      {[]string{acc, "top1 0 0.512 0.734 0.734 0.802 0.802"}, "top1"},
		"from a checkpoint":      {[]string{acc, "top1 0.75 0.75 0.75 0.802 0.802 0.802"}, "top1"},
		"a minimum":              {[]string{"loss 5 3 4 2 3", "val_error 5 3 3 2 2"}, "val_error"},
		"a plateau of its own":   {[]string{acc, "top1 0.512 0.730 0.730 0.802 0.802 0.802"}, ""},
		"a copy of another":      {[]string{"acc 1 2 2 3", "top1 1 2 2 3"}, ""},
		"saturated like another": {[]string{"acc 0.5 0.9 1 0.9", "top1 0.6 0.8 1 1"}, ""},
	} {
		p := newPlace(t)
		p.write("log.csv", csvOf(c.columns...))
		p.end()
		all := p.run.Series()
		got := ""
		p.run.MarkBestSoFar(all)
		for _, s := range all {
			if s.BestSoFar {
				got += s.Key
			}
		}
		if got != c.want {
			t.Errorf("%s: marked %q, want %q", name, got, c.want)
		}
	}
}
