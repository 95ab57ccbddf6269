package runs

import (
	"encoding/json"
	"fmt"
	"io"
	"time"
)

// InheritedFile is the file in a run's directory that lists Inherited entries, as JSON. The job can
// change it, so readers must not trust it.
const InheritedFile = ".cvlab-inherited"

// MaxInherited is the maximum number of bytes of InheritedFile that are read.
const MaxInherited = 64 << 20

// Inherited describes a file as an attempt received it from an earlier one, or with its code. Only
// metrics files, shared files and large checkpoints are listed.
type Inherited struct {
	Path     string    `json:"path"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
	// Head and Tail are checksums of the first and the last bytes of a metrics file.
	Head uint32 `json:"head,omitempty"`
	Tail uint32 `json:"tail,omitempty"`
	// Series summarizes the values of a small metrics file, by name.
	Series map[string]Prefix `json:"series,omitempty"`
	// Shared marks a file of rank 0 in the directory of another rank.
	Shared bool `json:"shared,omitempty"`
}

// Prefix identifies the first values of a series by their number and a checksum.
type Prefix struct {
	Values int    `json:"values"`
	Sum    uint32 `json:"sum"`
}

// Unchanged reports whether the file still has the size and modification time that it came with.
func (i Inherited) Unchanged(size int64, modified time.Time) bool {
	return i.Size == size && i.Modified.Equal(modified)
}

// ReadInherited parses the content of an InheritedFile, and returns its entries by path.
func ReadInherited(r io.Reader) (map[string]Inherited, error) {
	var list []Inherited
	if err := json.NewDecoder(io.LimitReader(r, MaxInherited)).Decode(&list); err != nil {
		return nil, fmt.Errorf("read %s: %w", InheritedFile, err)
	}
	files := make(map[string]Inherited, len(list))
	for _, f := range list {
		files[f.Path] = f
	}
	return files, nil
}
