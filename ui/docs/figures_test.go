package docs

import (
	"regexp"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

// The benchmarks and fault tests whose figures the manual quotes exist.
func TestEveryFigureCanBeMeasured(t *testing.T) {
	for _, l := range []message.Language{message.English, message.Korean} {
		source, _, err := Source(l, "figures")
		if err != nil {
			t.Fatal(err)
		}
		rows := regexp.MustCompile("(?m)`\\./([\\w/]+)`, (`\\w+`(?:, `\\w+`)*)").FindAllStringSubmatch(source, -1)
		if len(rows) < 10 {
			t.Errorf("%s/figures.md: only %d rows name a benchmark", l, len(rows))
		}
		for _, row := range rows {
			for _, name := range regexp.MustCompile(`\w+`).FindAllString(row[2], -1) {
				if !written(t, row[1], "*_test.go", "\nfunc Benchmark"+name+"(") {
					t.Errorf("%s/figures.md: there is no benchmark %s in ./%s", l, name, row[1])
				}
			}
		}
		faults := regexp.MustCompile(`(?m)^\| (F\d\w+) \|`).FindAllStringSubmatch(source, -1)
		if len(faults) < 40 {
			t.Errorf("%s/figures.md: only %d fault tests", l, len(faults))
		}
		for _, f := range faults {
			if !written(t, "cmd/internal/faults", "scenario_*.go", `id: "`+f[1]+`"`) {
				t.Errorf("%s/figures.md: there is no fault test %s", l, f[1])
			}
		}
	}
}
