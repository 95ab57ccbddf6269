package docs

import (
	"regexp"
	"testing"
)

// The benchmarks and fault tests whose figures benchmarks.md quotes exist.
func TestEveryFigureCanBeMeasured(t *testing.T) {
	source := readPage(t, "dev/benchmarks.md")
	rows := regexp.MustCompile("(?m)`\\./([\\w/]+)`, (`\\w+`(?:, `\\w+`)*)").FindAllStringSubmatch(source, -1)
	if len(rows) < 10 {
		t.Errorf("dev/benchmarks.md: only %d rows name a benchmark", len(rows))
	}
	for _, row := range rows {
		for _, name := range regexp.MustCompile(`\w+`).FindAllString(row[2], -1) {
			if !written(t, row[1], "*_test.go", "\nfunc Benchmark"+name+"(") {
				t.Errorf("dev/benchmarks.md: there is no benchmark %s in ./%s", name, row[1])
			}
		}
	}
	faults := regexp.MustCompile(`(?m)^\| (F\d\w+) \|`).FindAllStringSubmatch(source, -1)
	if len(faults) < 40 {
		t.Errorf("dev/benchmarks.md: only %d fault tests", len(faults))
	}
	for _, f := range faults {
		if !written(t, "cmd/internal/harness/faults", "scenario_*.go", `id: "`+f[1]+`"`) {
			t.Errorf("dev/benchmarks.md: there is no fault test %s", f[1])
		}
	}
}
