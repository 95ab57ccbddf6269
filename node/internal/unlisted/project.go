package unlisted

import (
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// Project describes a run's copy of the submitter's code.
type Project struct {
	// Root is her directory, and Copy the real path of the run's.
	Root, Copy string
	// Decided are her paths that the submission has provided for, or left behind.
	Decided []string
	// IsShipped reports whether the code has a path, relative to Root. The run may have deleted it.
	IsShipped func(name string) bool
}

// missedInRun returns the use, if any, of a path that an attempt has looked for in or beside its copy of
// the code. Outputs of earlier trainings stay behind.
func (c Check) missedInRun(r places.Access) []Use {
	p := c.Project
	// The run may since have deleted what it had made there.
	hasPassed := !c.Judged.IsZero() && !r.At.After(c.Judged) && !c.IsLateMiss(r)
	if p == nil || hasPassed {
		return nil
	}
	name := strings.TrimPrefix(r.Path, places.InRun)
	use := Use{Path: filepath.Join(filepath.Dir(p.Root), name), InRun: name, Absent: true, Age: r.At.Sub(c.Began)}
	if inCode, ok := subpath.Rel(name, filepath.Base(p.Copy)); ok {
		if p.IsShipped(inCode) {
			return nil
		}
		use.Path = filepath.Join(p.Root, inCode)
		use.InRun = inCode
	} else if subpath.Within(use.Path, p.Root) { // the project itself, whose copy has another name
		return nil
	}
	local := filepath.Join(filepath.Dir(p.Copy), name)
	_, isDir, exists := madeAt(local)
	use.Created = exists && r.Absent
	isResult := isDir || use.Age >= earlyTime || saves.IsCheckpoint(name) || saves.IsStream(name) || saves.IsMedia(name)
	isOwn := use.Created && isResult
	if !r.Absent { // an ignored directory is shipped empty
		isOwn = localdata.Holds(local) || use.Age >= earlyTime || use.InRun == ""
	}
	isOther := strings.Contains("/"+name, "/.") || places.IsCode(name) || localdata.IsVolatile(name)
	if isOwn || isOther || !filepath.IsLocal(name) || use.isOutput("") || isIn(use.Path, p.Decided) {
		return nil
	}
	return []Use{use}
}
