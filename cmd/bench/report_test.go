//go:build full

package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func filled() *report {
	r := newReport()
	r.figure(row{Part: "failover", Name: "client", Unit: "ms", Bars: []bar{{Of: "median", Less: 150}, {Of: "p99", Less: 1200}, {Of: "max", Less: 1000}}})
	r.figure(row{Part: "failover", Name: "never happened", Unit: "ms"})
	r.add("failover", "client", 20, 30, 1200)
	return r
}

func TestTableSaysWhichBarIsMissed(t *testing.T) {
	var out bytes.Buffer
	if err := filled().table(&out); err != nil {
		t.Fatal(err)
	}
	const want = `benchmark  metric  unit  n  min   median  p99   max   peer's median (ratio)  target
failover   client  ms    3  20.0  30.0    1200  1200                         median < 150: met, p99 < 1200: MISSED, max < 1000: MISSED
`
	if got := out.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestABarIsAStrictLimit(t *testing.T) {
	r := newReport()
	r.figure(row{Part: "p", Name: "n", Bars: []bar{{Of: "median", Less: 50}}})
	r.add("p", "n", 50)
	if r.finish()[0].Bars[0].Met {
		t.Error("50 counts as less than 50")
	}
}

func TestAFigureDeclaredAgainKeepsItsSamples(t *testing.T) {
	r := filled()
	r.figure(row{Part: "failover", Name: "client", Unit: "ms"})
	r.add("failover", "client", 10)
	if got := r.finish(); len(got) != 1 || got[0].Summary.N != 4 || len(got[0].Bars) != 3 {
		t.Errorf("got %+v", got)
	}
}

func TestJSONHoldsEverySample(t *testing.T) {
	var out bytes.Buffer
	if err := filled().json(&out); err != nil {
		t.Fatal(err)
	}
	var got struct {
		Cores   int   `json:"cores"`
		Figures []row `json:"figures"`
	}
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Fatalf("%v in %s", err, out.String())
	}
	if got.Cores < 1 || len(got.Figures) != 1 || len(got.Figures[0].Samples) != 3 || !strings.Contains(out.String(), `"less_than": 1000`) {
		t.Errorf("got %s", out.String())
	}
}

func TestRatioStandsBesideAFigure(t *testing.T) {
	r := newReport()
	r.figure(row{Part: "submit", Name: "rate", Bars: []bar{{Of: "etcd", AtLeast: 1}, {Of: "consul", AtLeast: 1}, {Of: "median", AtLeast: 150}}})
	r.add("submit", "rate", 100, 150, 200)
	r.compare("submit", "rate", "etcd", 300)
	r.skip("consul is skipped")
	var out bytes.Buffer
	if err := r.table(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"etcd 300 (0.50)", "etcd ≥ 1.00: MISSED, median ≥ 150: met\n", "consul is skipped"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}
