// Package formats parses the files in which programs log their metrics: tables, JSON, and those of
// TensorBoard and W&B. Its readers only cut their input into records, and one Normalizer decides the
// split, name, step and epoch of each value.
package formats

import "math"

// Point is one value of one series.
type Point struct {
	// Step is the run's own count: epochs or batches, whatever the file says.
	Step float64
	// Epoch is the epoch in which the value was measured, as the file counts it. It is NaN if unknown.
	Epoch float64
	// Wall is in seconds since 1970 UTC, NaN where the file tells no time.
	Wall float64
	// Value may be NaN or an infinity: that a training has diverged is worth knowing.
	Value float64

	// Counter names what Step counts if that is not the training, but rows or calls.
	Counter string
	Line    OutputLine // set while the output is read; columns do not store it
}

func Finite(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }

// Sink takes what a Reader has read. A key is a series' name within its file.
type Sink func(key string, p Point)

// NoTime marks a file that tells no time.
func NoTime() float64 { return math.NaN() }

// Limits of what one file may make.
const (
	// MaxKeys is how many series one file may have; a config dumped into a metrics file by mistake has more.
	MaxKeys = 1000
	// MaxKey is the length of a series' name in bytes.
	MaxKey = 256
	// MaxLine is the length of a line in bytes. A longer one is skipped whole.
	MaxLine = 1 << 20
)

// KeySet lets in the first MaxKeys keys.
type KeySet struct {
	Known   map[string]bool
	Dropped int
}

func (k *KeySet) Allows(key string) bool {
	if k.Known[key] {
		return true
	}
	if key == "" || len(key) > MaxKey || len(k.Known) >= MaxKeys {
		k.Dropped++
		return false
	}
	if k.Known == nil {
		k.Known = map[string]bool{}
	}
	k.Known[key] = true
	return true
}

// OutputLine locates a line of a run's output. Number counts from 1, and End is the offset after
// the part of the line that has been read.
type OutputLine struct {
	Number int64 `json:"number"`
	End    int64 `json:"end"`

	Partial bool // its newline has not been read
}
