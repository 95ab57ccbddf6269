package fsm

import (
	"hash/crc32"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Withheld lists the parts of an exported run that may contain a secret. A cluster that lacks the
// run's secrets cannot mask them, and shows them only to the owner and administrators.
type Withheld struct {
	Output   bool `json:"output,omitempty"`
	Code     bool `json:"code,omitempty"`
	AllFiles bool `json:"all_files,omitempty"`
	// Files has checksums of paths, because a path may contain a secret too.
	Files []uint32 `json:"files,omitempty"`
}

// maxWithheld is the number of files beyond which all are withheld.
const maxWithheld = 200

// AddFile withholds a file.
func (w *Withheld) AddFile(path string) { w.add(crc32.ChecksumIEEE([]byte(path))) }

func (w *Withheld) add(sums ...uint32) {
	w.Files = slices.Concat(w.Files, sums)
	if w.AllFiles || len(w.Files) > maxWithheld {
		w.AllFiles = true
		w.Files = nil
	}
}

// HasFile reports whether a file is withheld.
func (w *Withheld) HasFile(path string) bool {
	return w.AllFiles || slices.Contains(w.Files, crc32.ChecksumIEEE([]byte(path)))
}

// Withhold adds to Experiment.Withheld. It never opens a part, because the experiment may still
// have files of an earlier import.
type Withhold struct {
	Experiment uint64   `json:"experiment"`
	Parts      Withheld `json:"parts"`
}

// Kind implements Command.
func (*Withhold) Kind() string { return "withhold" }

func (c *Withhold) apply(t *tx) Result {
	return t.each([]uint64{c.Experiment}, func(e *Experiment) message.Message {
		w := c.Parts
		if old := e.Withheld; old != nil {
			w.Output = w.Output || old.Output
			w.Code = w.Code || old.Code
			w.AllFiles = w.AllFiles || old.AllFiles
			w.add(old.Files...)
		}
		e.Withheld = &w
		t.putExperiment(e)
		return message.Message{}
	})
}
