package api

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"
	"unicode"

	"github.com/deveronica/cvlab/fsm"
)

// ReportSummary is a report as it appears in a list.
type ReportSummary struct {
	ID    uint64 `json:"id"`
	Title string `json:"title"`
	// Project is the report's project, or empty. While the project is Private, only its readers see
	// the report.
	Project string `json:"project"`
	Private bool   `json:"private"`
	// Shared lets every member who can read the report edit it.
	Shared    bool       `json:"shared"`
	Author    string     `json:"author"`
	CreatedAt time.Time  `json:"created_at"`
	Revision  uint64     `json:"revision"`
	EditedBy  string     `json:"edited_by"`
	EditedAt  time.Time  `json:"edited_at"`
	DeletedAt *time.Time `json:"deleted_at"`
	// MayEdit reports whether the caller may change the title and text. MayManage reports whether
	// they may change the other fields and delete the report.
	MayEdit   bool `json:"may_edit"`
	MayManage bool `json:"may_manage"`
}

// ReportsAnswer lists reports, most recently edited first.
type ReportsAnswer struct {
	Reports []ReportSummary `json:"reports"`
}

// Report is a report with its Markdown source and its current content as rendered for the caller.
type Report struct {
	ReportSummary
	Text    string        `json:"text"`
	Content ReportContent `json:"content"`
}

// ReportRequest creates or updates a report. Omitted fields are unchanged.
type ReportRequest struct {
	Title   *string `json:"title,omitempty"`
	Text    *string `json:"text,omitempty"`
	Project *string `json:"project,omitempty"`
	Shared  *bool   `json:"shared,omitempty"`
	// Revision is the revision that the change is based on. If it is omitted, only the caller's own
	// save can be overwritten.
	Revision uint64 `json:"revision,omitempty"`
}

// ReportPreviewRequest requests the rendered content of a text.
type ReportPreviewRequest struct {
	Text string `json:"text"`
	// Author is the user that user:me refers to in the text's searches. It defaults to the caller.
	Author string `json:"author,omitempty"`
}

// ReportMergeRequest requests a merge of an edited text with the newest revision.
type ReportMergeRequest struct {
	// Base is the text of the revision that Text is based on.
	Base string `json:"base"`
	Text string `json:"text"`
}

// ReportMerged combines the changes of both sides. Where both changed the same lines, Text contains
// both versions between conflict markers.
type ReportMerged struct {
	Text      string `json:"text"`
	Conflicts int    `json:"conflicts"`
	// Newest is the revision that Text was merged with.
	Newest Report `json:"newest"`
}

// ReportContent is the text of a report as rendered for one reader.
type ReportContent struct {
	// Body is a list of strings and of elements such as ["p", {}, "text"]. ["block", {"index":
	// "0"}] refers to an entry of Blocks.
	Body   json.RawMessage `json:"body"`
	Blocks []ReportBlock   `json:"blocks"`
	// Problems lists the errors in the text, by line. They do not prevent saving the report.
	Problems []Problem `json:"problems"`
	// PrivateProjects lists the private projects whose experiments appear in the blocks.
	PrivateProjects []string `json:"private_projects"`
}

// The kinds of blocks.
const (
	BlockChart    = "chart"
	BlockTable    = "table"
	BlockPictures = "pictures"
)

// ReportBlock is a chart, a table or the images of a set of experiments.
type ReportBlock struct {
	Kind  string `json:"kind"`
	Line  int    `json:"line"`
	Title string `json:"title"`
	// Problems lists the block's errors. A block with errors shows nothing else.
	Problems []Problem `json:"problems"`
	// Runs lists the experiments shown, best first, out of the Total that the block selects.
	Runs    []ReportRun `json:"runs"`
	Total   int         `json:"total"`
	Ranking *Ranking    `json:"ranking"`
	// Notes explains how the experiments were selected and what was omitted.
	Notes []string `json:"notes"`

	// A chart block has one chart for each of Metrics. X is step, epoch or time.
	Metrics   []string `json:"metrics,omitempty"`
	X         string   `json:"x,omitempty"`
	LogX      bool     `json:"log_x,omitempty"`
	LogY      bool     `json:"log_y,omitempty"`
	Smoothing float64  `json:"smoothing,omitempty"`

	// Columns lists the columns of a table that follow the experiment name.
	Columns []ReportColumn `json:"columns,omitempty"`

	// Means replaces Runs and Columns in a table with the option by.
	Means *MeanTable `json:"means,omitempty"`

	// A pictures block shows the newest Count images that match Files.
	Files string `json:"files,omitempty"`
	Count int    `json:"count,omitempty"`

	Codes Codes `json:"codes,omitzero"`
}

// ReportRun is an experiment in a block.
type ReportRun struct {
	ID           uint64     `json:"id"`
	Name         string     `json:"name"`
	Status       fsm.Status `json:"status"`
	StoppedEarly bool       `json:"stopped_early"`
	StartedAt    *time.Time `json:"started_at"`
	// Diverged reports that the loss or the ranking's metric became NaN or infinite and stayed so.
	Diverged bool `json:"diverged"`
	// Color is the run's index in the line color palette. Where possible, it is the same in all
	// charts of a report.
	Color int `json:"color"`
	// Label is as in Experiment. In a chart's legend, every run has one, with the parameters that
	// distinguish it there.
	Label string `json:"label,omitempty"`
	// Training is set if this is one of the run's several trainings.
	Training int `json:"training,omitempty"`
	// Cells holds the run's values for the columns of a table.
	Cells []ReportCell `json:"cells,omitempty"`
}

// ReportColumn is a column of a table.
type ReportColumn struct {
	Title string `json:"title"`
	// Kind is metric, setting, status or text.
	Kind  string `json:"kind"`
	Codes Codes  `json:"codes,omitzero"`
}

// ReportCell is one value of a table.
type ReportCell struct {
	Text string `json:"text"`
	// Best marks the best value of a metric.
	Best bool `json:"best,omitempty"`
}

// ReportPicturesAnswer holds the images of a pictures block.
type ReportPicturesAnswer struct {
	Runs []ReportPictures `json:"runs"`
}

// ReportPictures holds the selected images of one experiment, oldest first.
type ReportPictures struct {
	Experiment uint64      `json:"experiment"`
	Pictures   []MediaFile `json:"pictures"`
	// Note explains why there are no images.
	Note  string `json:"note"`
	Codes Codes  `json:"codes,omitzero"`
}

// SavedView is a named web UI address that is visible to the entire lab.
type SavedView struct {
	ID   uint64 `json:"id"`
	Name string `json:"name"`
	// Address is a path with its query, such as /queue?state=failed.
	Address string `json:"address"`
	// Project is the project that the address refers to, or empty. While the project is private,
	// only its readers see the view.
	Project  string    `json:"project"`
	Author   string    `json:"author"`
	Revision uint64    `json:"revision"`
	EditedAt time.Time `json:"edited_at"`
	MayEdit  bool      `json:"may_edit"`
}

// SavedViewsAnswer lists the lab's saved views, sorted by name.
type SavedViewsAnswer struct {
	Views []SavedView `json:"views"`
}

// SavedViewRequest creates or updates a saved view. In an update, omitted fields are unchanged.
type SavedViewRequest struct {
	Name string `json:"name,omitempty"`
	// Address may be copied from a browser, including the host name.
	Address string `json:"address,omitempty"`
	// Revision has the same meaning as in ReportRequest.
	Revision uint64 `json:"revision,omitempty"`
}

// ReportFileName returns the file name of an exported report. It uses only characters that every
// file system accepts.
func ReportFileName(title string) string {
	words := strings.FieldsFunc(title, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsMark(r) })
	name := []rune(cmp.Or(strings.Join(words, "-"), "report"))
	return string(name[:min(len(name), 60)]) + ".html"
}
