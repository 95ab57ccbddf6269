package pypackages

import (
	"encoding/csv"
	"encoding/json"
	"io"
	"path"
	"strings"
)

// MaxRecord is how many bytes of a record are read.
const MaxRecord = 32 << 20

// IsRecord reports whether a path is that of an installer's list of a package's files.
func IsRecord(name string) bool {
	ofConda := path.Base(path.Dir(name)) == "conda-meta" && path.Ext(name) == ".json"
	return ofConda || strings.HasSuffix(name, ".dist-info/RECORD")
}

// ReadRecord returns the files of a conda package or a wheel, relative to the parent of the
// record's directory.
func ReadRecord(name string, r io.Reader) []string {
	const maxFiles = 1 << 20
	r = io.LimitReader(r, MaxRecord)
	var record struct{ Files []string }
	if path.Ext(name) == ".json" {
		_ = json.NewDecoder(r).Decode(&record) // it may be incomplete, and is then read again
		return record.Files
	}
	rows := csv.NewReader(r)
	for row, err := rows.Read(); err == nil && len(record.Files) < maxFiles; row, err = rows.Read() {
		record.Files = append(record.Files, row[0])
	}
	return record.Files
}
