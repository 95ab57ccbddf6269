package metrics

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
)

// matched is one series in the past and in the attempt. One of them may be nil.
type matched struct{ past, own *entry }

// match finds the series of the past that the attempt's series continue. Programs often log each
// start to a new directory, so paths need only be alike. logs maps the past's files to theirs.
func match(past, own []*entry) (list []matched, logs map[string]string) {
	own = slices.DeleteFunc(slices.Clone(own), func(e *entry) bool { return e.File == SystemFile })
	partner := map[*entry]*entry{}
	taken := map[*entry]bool{}
	logs = map[string]string{}
	for level, likeness := range []func(*entry) string{
		func(e *entry) string { return e.latestOf },
		func(e *entry) string { return withoutDigits(e.latestOf) },
		func(e *entry) string { return logKind(e.File) },
	} {
		newest := map[[2]string]*entry{}
		used := map[[2]string]bool{}
		for _, e := range past {
			id := [2]string{e.Key, likeness(e)}
			newest[id] = e
			used[id] = used[id] || taken[e]
		}
		for _, e := range own {
			// If one of several similar files goes on, the others are separate trainings.
			if id := [2]string{e.Key, likeness(e)}; partner[e] == nil && newest[id] != nil && !used[id] {
				partner[e] = newest[id]
				taken[newest[id]] = true
				used[id] = true
				if level > 0 {
					logs[newest[id].latestOf] = e.latestOf
				}
			}
		}
	}
	for _, e := range past {
		if !taken[e] {
			list = append(list, matched{past: e})
		}
	}
	for _, e := range own {
		list = append(list, matched{partner[e], e})
	}
	current := slices.Collect(maps.Values(logs))
	maps.DeleteFunc(logs, func(of, _ string) bool { return slices.Contains(current, of) })
	return list, logs
}

// replacesSummary reports whether the attempt has rewritten a file with a single record, such as
// the latest scores. An undisturbed run would not have the earlier record either. A record of the
// best scores stays, because the program may have forgotten them.
func (r *Run) replacesSummary(m matched) bool {
	if m.past == nil || m.own == nil || m.past.latestOf != m.own.latestOf {
		return false
	}
	name := strings.ToLower(path.Base(m.own.File))
	isSummary := path.Ext(name) == ".json" && m.past.All.N == 1 && r.sources[m.own.File].Rows == 1
	return isSummary && !strings.Contains(name, "best")
}

func withoutDigits(name string) string {
	return strings.Join(strings.FieldsFunc(name, unicode.IsDigit), "")
}

// logKind returns what a file has in common with those that other starts of its program write.
func logKind(file string) string {
	switch rank, dir := formats.WandbSource(file); {
	case dir != "":
		return fmt.Sprint("wandb ", rank)
	case formats.IsEvents(file):
		return "events"
	}
	return withoutDigits(path.Base(file))
}
