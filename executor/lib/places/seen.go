package places

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/spec/cmdline"
)

// Seen is what a supervisor has seen a job write and read outside its run directory and its layers.
type Seen struct {
	Paths []string `json:"paths"`
	// Writes names single files, since Paths is a summary. Cut is set if it lacks some.
	Writes map[string]Write `json:"writes,omitempty"`
	Cut    bool             `json:"cut,omitempty"`
	// Reads is empty unless the job has KnownVariable.
	Reads []Access `json:"reads,omitempty"`
	// Partial is set if some processes of the job could not be watched.
	Partial bool `json:"partial"`
	// Final is set once the job has ended.
	Final bool `json:"final"`
}

// Write identifies the version of a file that a job has written last.
type Write struct {
	Inode uint64 `json:"inode"`
	At    int64  `json:"at"` // soon after the write, in Unix nanoseconds
	Large bool   `json:"large,omitempty"`
}

const seenFile = "seen.json"

// Write stores s in an attempt's state directory.
func (s Seen) Write(state string) error { return writeJSON(filepath.Join(state, seenFile), s) }

// ReadSeen returns what Write has stored. The result is Partial if there is nothing.
func ReadSeen(state string) (s Seen) {
	if !readJSON(filepath.Join(state, seenFile), &s) {
		return Seen{Partial: true}
	}
	return s
}

// IsBytecode reports whether a path is in one of Python's caches of compiled modules.
func IsBytecode(path string) bool { return strings.Contains("/"+path+"/", "/__pycache__/") }

// IsCode reports whether a file in a run's own data directory is code, which is not put back.
func IsCode(path string) bool { return IsBytecode(path) || cmdline.IsScript(path) }

// housekeeping lists what libraries write into a home unasked: settings, debug logs, and caches that
// they rebuild offline. Downloads are not among them.
var housekeeping = []string{
	"/.cache/wandb/logs/", "/.cache/matplotlib/", "/.cache/fontconfig/", "/.config/Ultralytics/",
	"/.keras/keras.json/", "/.nv/ComputeCache/", "/.triton/cache/", "/data/.downloads/",
}

// IsHousekeeping reports whether a path is a by-product that nobody needs to rescue, such as
// bytecode or the command history of a shell.
func IsHousekeeping(path string) bool {
	name := filepath.Base(path)
	isHistory := strings.HasPrefix(name, ".") && strings.HasSuffix(name, "_history")
	contains := func(part string) bool { return strings.Contains(path+"/", part) }
	return isHistory || IsBytecode(path) || slices.ContainsFunc(housekeeping, contains)
}

// Summarize returns at most limit sorted paths, such that each of the given absolute paths is at or
// below one of them. It tells the upper directories apart first.
func Summarize(paths []string, limit int) (summary []string) {
	if len(paths) == 0 {
		return nil
	}
	all := make([][]string, len(paths))
	for i, path := range paths {
		all[i] = strings.Split(strings.TrimSuffix(path, "/"), "/")
	}
	slices.SortFunc(all, slices.Compare)
	for groups := [][][]string{all}; len(groups) > 0; {
		common, parts := split(groups[0])
		groups = groups[1:]
		if len(parts) > 0 && len(summary)+len(groups)+len(parts) <= limit {
			groups = append(groups, parts...)
		} else {
			summary = append(summary, cmp.Or(strings.Join(common, "/"), "/"))
		}
	}
	slices.Sort(summary)
	return summary
}

// split returns the common beginning of sorted paths, and groups them by the name that follows it.
// There are no groups if that beginning is itself one of the paths.
func split(paths [][]string) (common []string, groups [][][]string) {
	first, last := paths[0], paths[len(paths)-1]
	depth := 0
	for depth < len(first) && first[depth] == last[depth] {
		depth++
	}
	if depth == len(first) {
		return first, nil
	}
	start := 0
	for i, path := range paths {
		if path[depth] != paths[start][depth] {
			groups = append(groups, paths[start:i])
			start = i
		}
	}
	return first[:depth], append(groups, paths[start:])
}
