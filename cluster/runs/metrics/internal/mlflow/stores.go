// Package mlflow reads the metrics in MLflow's local tracking stores while they are written: the
// file store (mlruns/) and the SQLite store (mlflow.db). See ../../DESIGN.md.
package mlflow

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Store is a tracking store among the files of a run.
type Store struct {
	// Path is that of the database, or of the directory of a file store.
	Path  string
	files []runs.File
}

// Version returns a string that changes when one of the store's files does.
func (s *Store) Version() string {
	sum := fnv.New64a()
	for _, f := range s.files {
		_, _ = fmt.Fprintln(sum, f.Path, f.Size, f.Modified.UnixNano())
	}
	return fmt.Sprintf("%x", sum.Sum64())
}

func (s *Store) isDatabase() bool { return databaseOf(s.files[0].Path) == s.Path }

// certain reports whether the store's name shows that it is MLflow's. Other databases may belong to
// any program.
func (s *Store) certain() bool {
	name := strings.ToLower(path.Base(s.Path))
	return !s.isDatabase() || strings.Contains(name, "mlflow") || strings.Contains(name, "mlruns")
}

// Stores returns the stores that a run has written to, the most likely first.
func Stores(files []runs.File) []*Store {
	var all []*Store
	byPath := map[string]*Store{}
	for _, f := range files {
		name := Owner(f.Path)
		if name == "" || f.LooksSupplied() {
			continue
		}
		if byPath[name] == nil {
			byPath[name] = &Store{Path: name}
			all = append(all, byPath[name])
		}
		byPath[name].files = append(byPath[name].files, f)
	}
	slices.SortFunc(all, func(a, b *Store) int {
		if a.certain() != b.certain() {
			if a.certain() {
				return -1
			}
			return 1
		}
		return strings.Compare(a.Path, b.Path)
	})
	return all
}

// Owner returns the path of the store that a file may be part of, or "".
func Owner(file string) string {
	if dir, _, ok := splitMetric(file); ok {
		return path.Dir(path.Dir(dir))
	}
	return databaseOf(file)
}

// InMetrics reports whether a path is below the metrics directory of a run in a file store. The
// rest of such a path is a metric's name, whatever it looks like.
func InMetrics(name string) bool {
	_, _, ok := splitMetric(name)
	return ok
}

// idLength is the length of a run's ID, a UUID in hexadecimal.
const idLength = 32

// splitMetric splits STORE/EXPERIMENT/RUN/metrics/KEY into the run's directory and the key.
func splitMetric(file string) (dir, key string, ok bool) {
	const metrics = "/metrics/"
	for from := 0; ; from++ {
		i := strings.Index(file[from:], metrics)
		if i < 0 {
			return "", "", false
		}
		from += i
		dir = file[:from]
		id, experiment := path.Base(dir), path.Base(path.Dir(dir))
		if len(id) == idLength && strings.Trim(id, "0123456789abcdef") == "" && strings.Trim(experiment, "0123456789") == "" {
			return dir, file[from+len(metrics):], true
		}
	}
}

// databaseOf returns the database that a file is, or whose write-ahead log it is, or "".
func databaseOf(file string) string {
	file = strings.TrimSuffix(file, "-wal")
	if slices.Contains([]string{".db", ".sqlite", ".sqlite3"}, strings.ToLower(path.Ext(file))) {
		return file
	}
	return ""
}

// compareRuns orders runs by their start.
func compareRuns(a, b *run) int {
	return cmp.Or(cmp.Compare(a.started, b.started), strings.Compare(a.id, b.id))
}
