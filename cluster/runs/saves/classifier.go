package saves

import (
	"io"

	"github.com/deveronica/cvlab/cluster/runs"
)

// Classifier implements runs.Classifier.
type Classifier struct{}

// Traits implements runs.Classifier.
func (Classifier) Traits(name string) runs.Traits {
	t := runs.Traits{Media: IsMedia(name)}
	if t.Media {
		return t
	}
	t.Text = IsText(name)
	t.Stream = IsStream(name)
	t.Group = Database(name)
	t.Appended = (t.Text && !hasExt(name, ".json")) || (t.Stream && t.Group == "")
	t.Appended = t.Appended || name == runs.ProcessesFile // its copy must keep up with the output
	t.Checkpoint = !t.Text && IsCheckpoint(name)
	t.Occasional = t.Checkpoint && mentions(name, "best")
	return t
}

// Check implements runs.Classifier.
func (Classifier) Check(name string, content io.ReaderAt, size int64) (whole, truncated bool) {
	format := Check(name, content, size)
	return format == Whole, format == Torn
}
