package api

import "time"

// Kinds of media that a file can be displayed as.
const (
	MediaImage = "image" // includes animations and SVG
	MediaVideo = "video"
	MediaAudio = "audio"
	MediaHTML  = "html"
	MediaTable = "table"
)

// Axes of a media series.
const (
	AxisEpoch  = "epoch"
	AxisStep   = "step"
	AxisNumber = "number" // the file names do not specify the unit
)

// Media lists the images, videos, audio, HTML pages and tables of an experiment, grouped into
// series.
type Media struct {
	Experiment uint64        `json:"experiment"`
	Series     []MediaSeries `json:"series"`
	// Listing reports that the files are still being listed. Repeat the request to get more.
	Listing bool `json:"listing"`
	// Note explains what was omitted, or why the result is empty.
	Note  string `json:"note"`
	Codes Codes  `json:"codes,omitzero"`
}

// MediaComparison is the media response for multiple experiments.
type MediaComparison struct {
	Runs []Media `json:"runs"`
}

// MediaSeries is the set of files of one kind in one directory. Each file shows one sample at one
// step.
type MediaSeries struct {
	ID   string `json:"id"`
	Dir  string `json:"dir"`  // relative to the run directory; may be "."
	Kind string `json:"kind"` // image, video, audio, html or table
	// Axis is epoch, step or number, or empty if the file names contain no steps.
	Axis  string    `json:"axis"`
	Steps []float64 `json:"steps"` // ascending
	// Samples holds the names of the first 1,000 samples. SampleCount is the total number.
	Samples     []string `json:"samples"`
	SampleCount int      `json:"sample_count"`
	Files       int      `json:"files"`
	// Newest is the first sample of the last step or, without steps, the most recently written
	// file.
	Newest MediaFile `json:"newest"`
}

// MediaFile is one file of a series.
type MediaFile struct {
	Path    string  `json:"path"`
	Attempt int     `json:"attempt"`
	Step    float64 `json:"step"` // 0 in a series without steps
	// Sample is the path without its directory, step and extension. It may be empty.
	Sample     string    `json:"sample"`
	Size       int64     `json:"size"`
	ModifiedAt time.Time `json:"modified_at"`
}

// MediaFiles is one page of the files of a series, ordered by step and sample.
type MediaFiles struct {
	Files []MediaFile `json:"files"`
	Total int         `json:"total"` // number of matching files
}

// Sandbox specifies where a browser can display an HTML file with its scripts.
type Sandbox struct {
	// URL is a path on this node, for use in a frame. It works without a cookie, from the same
	// address, while the caller stays signed in.
	URL string `json:"url"`
}

// Table holds part of a CSV or TSV file, with the charts computed from the entire file.
type Table struct {
	Columns []string   `json:"columns"` // empty when the file has no header
	Rows    [][]string `json:"rows"`
	Total   int        `json:"total"` // number of rows read
	// Confusion is null when the file is neither a confusion matrix nor a list of predictions.
	Confusion *Confusion `json:"confusion"`
	// Curves holds the precision–recall curves of up to 100 classes. MeanAP is the mean over all
	// classes.
	Curves []PRCurve `json:"curves"`
	MeanAP *float64  `json:"mean_ap"`
	// Notes describes the parts that could not be read.
	Notes []MetricNote `json:"notes"`
}

// Confusion is a confusion matrix without its empty cells.
type Confusion struct {
	Classes []string        `json:"classes"`
	Cells   []ConfusionCell `json:"cells"`
	// Accuracy is null if the file contains fractions instead of counts.
	Accuracy *float64 `json:"accuracy"`
}

// ConfusionCell counts how often one class was predicted as another. Both are indexes into Classes.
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
	// AP is the average precision: the sum of each precision times its gain in recall, over all
	// points before downsampling.
	AP float64 `json:"ap"`
}
