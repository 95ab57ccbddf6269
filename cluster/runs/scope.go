package runs

import (
	"slices"
	"time"
)

// Scope selects the files of one of a run's trainings. It has a Period for each of its processes.
type Scope []Period

// Period is the time in which a process of a training ran.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// Parallel is set if other trainings ran meanwhile. Only its Files are then known to be its
	// own.
	Parallel bool     `json:"parallel,omitempty"`
	Files    []string `json:"files,omitempty"`
}

// Has reports whether the training has written this version of a file.
func (s Scope) Has(f File) bool {
	return slices.ContainsFunc(s, func(p Period) bool {
		isDuring := !f.Modified.Before(p.From) && !f.Modified.After(p.To)
		return isDuring && (!p.Parallel || slices.Contains(p.Files, f.Path))
	})
}
