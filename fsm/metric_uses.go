package fsm

import (
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file finds the names of metrics in saved views and reports. The raise to Version20 uses it,
// so what it finds must not change.

// MetricUse is the name of a metric in a saved view or a report.
type MetricUse struct {
	// Project is "" if the runs may be of any project.
	Project, Name string
	// MayBeSetting is set if the name could also be that of a parameter, as in a filter.
	MayBeSetting bool
}

// MetricUses returns the metrics in the columns, sort order, axes, color and filter of a view.
func (s *SavedView) MetricUses() (uses []MetricUse) {
	s.renameMetrics(collectUses(&uses))
	return uses
}

// MetricUses returns the metrics in the blocks of a report.
func (v View) MetricUses(r *Report) (uses []MetricUse) {
	v.renameInReport(r.Text, collectUses(&uses))
	return uses
}

func collectUses(uses *[]MetricUse) func(MetricUse) string {
	seen := map[MetricUse]bool{}
	return func(u MetricUse) string {
		if !seen[u] {
			seen[u] = true
			*uses = append(*uses, u)
		}
		return u.Name
	}
}

var (
	// metricColumn matches a name with its decorations, as in -max:acc or "last.speed:max".
	metricColumn = regexp.MustCompile(`(?s)^(\s*["']?-?)((?:at|last|min|max|metrics)[.:])?(.*?)((?::min|:max)?["']?\s*)$`)
	metricFilter = regexp.MustCompile(`[^\s"<>=!]+[<>=!]+-?[\d.]`)
	metricAxis   = regexp.MustCompile(`"(?:at|last|min|max):[^"]*"`)
	listItem     = regexp.MustCompile(`\s*"[^"]*"|[^,\[\]]+`)
	codeFence    = regexp.MustCompile("^ {0,3}(```+|~~~+)\\s*(\\S*)")
	runNumber    = regexp.MustCompile(`\d+`)
)

// renamer replaces the names in one part of a view or a report.
type renamer struct {
	project string
	rename  func(MetricUse) string
}

func (r renamer) name(text string, mayBeSetting bool) string {
	m := metricColumn.FindStringSubmatch(text)
	if m[3] == "" {
		return text
	}
	return m[1] + m[2] + r.rename(MetricUse{Project: r.project, Name: m[3], MayBeSetting: mayBeSetting && m[2] == ""}) + m[4]
}

func (r renamer) metric(text string) string { return r.name(text, false) }

func (r renamer) column(text string) string { return r.name(text, true) }

func (r renamer) filter(text string) string {
	return metricFilter.ReplaceAllStringFunc(text, func(term string) string {
		sign := strings.IndexAny(term, "<>=!")
		return r.column(term[:sign]) + term[sign:]
	})
}

// renameMetrics returns the query of a view with other names. All else stays as it is written.
func (s *SavedView) renameMetrics(rename func(MetricUse) string) string {
	r := renamer{project: s.Project, rename: rename}
	pairs := strings.Split(s.Query, "&")
	for i, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		renamed := whileUnescaped(value, func(value string) string {
			switch {
			case key == "sort", key == "color":
				return r.column(value)
			case key == "text", key == "find":
				return r.filter(value)
			case key == "axes":
				return metricAxis.ReplaceAllStringFunc(value, r.metric)
			case key != "columns":
				return value
			case s.Page == "/queue":
				return listItem.ReplaceAllStringFunc(value, r.column)
			}
			columns := strings.Split(value, " ") // a project's page escapes each of them again
			for j := range columns {
				columns[j] = whileUnescaped(columns[j], r.column)
			}
			return strings.Join(columns, " ")
		})
		if renamed != value {
			pairs[i] = key + "=" + renamed
		}
	}
	return strings.Join(pairs, "&")
}

func whileUnescaped(escaped string, change func(string) string) string {
	text, err := url.QueryUnescape(escaped)
	if err != nil {
		return escaped
	}
	if changed := change(text); changed != text {
		return url.QueryEscape(changed)
	}
	return escaped
}

// renameInReport returns the text of a report with other names in its blocks. Prose and other code
// stay as they are.
func (v View) renameInReport(text string, rename func(MetricUse) string) string {
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		opening := codeFence.FindStringSubmatch(lines[i])
		if opening == nil {
			continue
		}
		body := lines[i+1:]
		end := slices.IndexFunc(body, func(line string) bool {
			m := codeFence.FindStringSubmatch(line)
			return m != nil && m[2] == "" && strings.HasPrefix(m[1], opening[1])
		})
		if end >= 0 {
			body = body[:end]
		}
		if slices.Contains([]string{"chart", "table", "pictures"}, strings.ToLower(opening[2])) {
			renamer{project: v.projectOfBlock(body), rename: rename}.block(body)
		}
		i += len(body) + 1
	}
	return strings.Join(lines, "\n")
}

func blockOption(line string) (key, value string) {
	key, value, _ = strings.Cut(line, ":")
	return strings.ToLower(strings.TrimSpace(key)), value
}

// block replaces names in the lines of a block.
func (r renamer) block(lines []string) {
	for i, line := range lines {
		key, value := blockOption(line)
		head := line[:len(line)-len(value)]
		switch key {
		case "rank":
			lines[i] = head + r.metric(value)
		case "metrics":
			lines[i] = head + listItem.ReplaceAllStringFunc(value, r.metric)
		case "columns":
			lines[i] = head + listItem.ReplaceAllStringFunc(value, r.column)
		case "search":
			lines[i] = head + r.filter(value)
		}
	}
}

// projectOfBlock returns the project from which a block selects its runs, or "" if that is not one.
func (v View) projectOfBlock(lines []string) string {
	var projects []string
	for _, line := range lines {
		switch key, value := blockOption(line); key {
		case "project":
			return strings.Trim(value, " \t\"'")
		case "runs", "sweep":
			for _, number := range runNumber.FindAllString(value, -1) {
				id, _ := strconv.ParseUint(number, 10, 64) // no run has a number that is too large
				if e := v.Experiment(id); e != nil {
					projects = append(projects, e.Project)
				}
			}
		}
	}
	if len(slices.Compact(projects)) != 1 {
		return ""
	}
	return projects[0]
}
