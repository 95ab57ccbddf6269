package trainings

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// records returns those of n programs, of which the one in the middle trains.
func records(n int, others string) *strings.Reader {
	var text strings.Builder
	for i := 1; i <= n; i++ {
		does := others
		if i == n/2 {
			does = `"stepped":true`
		}
		fmt.Fprintf(&text, `{"id":"%[1]d","began":%[1]d}`+"\n"+`{"id":"%[1]d",%[2]s,"ended":%[1]d.5}`+"\n", i, does)
	}
	return strings.NewReader(text.String())
}

func TestManyProcessesDisplaceNoTraining(t *testing.T) {
	for others, omitted := range map[string]bool{`"code":0`: false, `"code":1`: false, `"scores":true`: false, `"counts":true`: true} {
		l := processList{byID: map[string]*process{}}
		file := records(10_000, others)
		if err := l.read(file, file.Size()); err != nil {
			t.Fatal(err)
		}
		hasTraining := slices.ContainsFunc(l.all, func(p *process) bool { return p.Stepped })
		if len(l.all) != maxProcesses || len(l.byID) != maxProcesses || !hasTraining || l.omitted != omitted {
			t.Errorf("%s: %d processes, training %t, omitted %t", others, len(l.all), hasTraining, l.omitted)
		}
	}
}

func FuzzRecords(f *testing.F) {
	f.Add(`{"id":"a","parent":"b","began":1}` + "\n" + `{"id":"b","parent":"a","began":2,"files":{"x.csv":{"from":-5}}}` + "\n")
	f.Fuzz(func(t *testing.T, text string) {
		l := processList{byID: map[string]*process{}}
		if err := l.read(strings.NewReader(text), int64(len(text))); err != nil {
			t.Fatal(err)
		}
		for _, p := range l.leaders() {
			if p.Rank > 0 {
				t.Errorf("rank %d leads", p.Rank)
			}
		}
	})
}
