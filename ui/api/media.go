package api

import "time"

// What a file can be shown as.
const (
	MediaImage = "image" // also animations and SVG
	MediaVideo = "video"
	MediaAudio = "audio"
	MediaHTML  = "html"
	MediaTable = "table"
)

// What the numbers of a media series count.
const (
	AxisEpoch  = "epoch"
	AxisStep   = "step"
	AxisNumber = "number" // the names do not say what it counts
)

// Media are the pictures, videos, sounds, pages and tables of an experiment, grouped into series.
type Media struct {
	Experiment uint64        `json:"experiment"`
	Series     []MediaSeries `json:"series"`
	// Listing says that the files are still being listed: ask again for more.
	Listing bool `json:"listing"`
	// Note says what is left out, or why there is nothing.
	Note  string `json:"note"`
	Codes Codes  `json:"codes,omitzero"`
}

// MediaComparison is the answer for several experiments at once.
type MediaComparison struct {
	Runs []Media `json:"runs"`
}

// MediaSeries is the files of one kind in one directory. Each file shows one sample at one step.
type MediaSeries struct {
	ID   string `json:"id"`
	Dir  string `json:"dir"`  // below the run directory; "." for the run directory itself
	Kind string `json:"kind"` // image, video, audio, html or table
	// Axis is epoch, step or number; empty when the names have no steps.
	Axis  string    `json:"axis"`
	Steps []float64 `json:"steps"` // ascending
	// Samples are the names of the first 1,000 samples, SampleCount is the number of all.
	Samples     []string `json:"samples"`
	SampleCount int      `json:"sample_count"`
	Files       int      `json:"files"`
	// Newest is the first sample of the last step; without steps, the file that was written last.
	Newest MediaFile `json:"newest"`
}

// MediaFile is one file of a series.
type MediaFile struct {
	Path    string  `json:"path"`
	Attempt int     `json:"attempt"`
	Step    float64 `json:"step"` // 0 in a series without steps
	// Sample is what is left of the path without directory, step and extension; it may be empty.
	Sample     string    `json:"sample"`
	Size       int64     `json:"size"`
	ModifiedAt time.Time `json:"modified_at"`
}

// MediaFiles is a part of the files of a series, ordered by step and sample.
type MediaFiles struct {
	Files []MediaFile `json:"files"`
	Total int         `json:"total"` // of all that match
}

// Sandbox says where a browser can show an HTML file with its scripts.
type Sandbox struct {
	// URL is a path on this node, for a frame. It works without a cookie, from the same address, while the caller stays signed in.
	URL string `json:"url"`
}

// Table is a part of a CSV or TSV file, with the charts that the whole file gives.
type Table struct {
	Columns []string   `json:"columns"` // empty when the file has no header
	Rows    [][]string `json:"rows"`
	Total   int        `json:"total"` // rows that were read
	// Confusion is null when the file is neither a confusion matrix nor a list of predictions.
	Confusion *Confusion `json:"confusion"`
	// Curves are the precision–recall curves of up to 100 classes, MeanAP is the mean over all classes.
	Curves []PRCurve `json:"curves"`
	MeanAP *float64  `json:"mean_ap"`
	// Notes say what could not be read.
	Notes []MetricNote `json:"notes"`
}

// Confusion is a confusion matrix without its empty cells.
type Confusion struct {
	Classes []string        `json:"classes"`
	Cells   []ConfusionCell `json:"cells"`
	// Accuracy is null when the file has shares instead of counts.
	Accuracy *float64 `json:"accuracy"`
}

// ConfusionCell says how often a class was taken for another. Both are indexes into Classes.
type ConfusionCell struct {
	Actual    int     `json:"actual"`
	Predicted int     `json:"predicted"`
	Count     float64 `json:"count"`
}

// PRCurve is the precision–recall curve of one class, by ascending recall.
type PRCurve struct {
	Class     string    `json:"class"`
	Recall    []float64 `json:"recall"`
	Precision []float64 `json:"precision"`
	// AP is the average precision: the sum of each precision times the recall gained there, of all points before they were thinned out.
	AP float64 `json:"ap"`
}
