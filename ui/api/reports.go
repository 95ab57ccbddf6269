package api

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"
	"unicode"

	"github.com/deveronica/cvlab/fsm"
)

// ReportSummary is what a list shows of a report.
type ReportSummary struct {
	ID    uint64 `json:"id"`
	Title string `json:"title"`
	// Project is empty for none. While that project is Private, only its readers see the report.
	Project string `json:"project"`
	Private bool   `json:"private"`
	// Shared lets every member who reads the report edit it.
	Shared    bool       `json:"shared"`
	Author    string     `json:"author"`
	CreatedAt time.Time  `json:"created_at"`
	Revision  uint64     `json:"revision"`
	EditedBy  string     `json:"edited_by"`
	EditedAt  time.Time  `json:"edited_at"`
	DeletedAt *time.Time `json:"deleted_at"`
	// MayEdit says whether the caller may change title and text; MayManage whether they may change the rest, and delete it.
	MayEdit   bool `json:"may_edit"`
	MayManage bool `json:"may_manage"`
}

// ReportsAnswer lists reports, the last edited first.
type ReportsAnswer struct {
	Reports []ReportSummary `json:"reports"`
}

// Report is a report with its Markdown, and with what that shows the caller now.
type Report struct {
	ReportSummary
	Text    string        `json:"text"`
	Content ReportContent `json:"content"`
}

// ReportRequest makes a report or changes one; what is left out stays.
type ReportRequest struct {
	Title   *string `json:"title,omitempty"`
	Text    *string `json:"text,omitempty"`
	Project *string `json:"project,omitempty"`
	Shared  *bool   `json:"shared,omitempty"`
	// Revision is the one that the change was made from. Without it, only a save of the caller's own is replaced.
	Revision uint64 `json:"revision,omitempty"`
}

// ReportPreviewRequest asks what a text would show.
type ReportPreviewRequest struct {
	Text string `json:"text"`
	// Author is whom user:me means in its searches; the caller when it is left out.
	Author string `json:"author,omitempty"`
}

// ReportMergeRequest asks to combine an edited text with the newest revision.
type ReportMergeRequest struct {
	// Base is the text of the revision that Text was made from.
	Base string `json:"base"`
	Text string `json:"text"`
}

// ReportMerged has the changes of both sides. Where both changed the same lines, Text has both versions between marker lines.
type ReportMerged struct {
	Text      string `json:"text"`
	Conflicts int    `json:"conflicts"`
	// Newest is the revision that Text was merged with.
	Newest Report `json:"newest"`
}

// ReportContent is what the text of a report shows one reader.
type ReportContent struct {
	// Body is a list of texts and of elements such as ["p", {}, "text"]. ["block", {"index": "0"}] stands for one of Blocks.
	Body   json.RawMessage `json:"body"`
	Blocks []ReportBlock   `json:"blocks"`
	// Problems are the mistakes in the text, by line. They do not keep a report from being saved.
	Problems []Problem `json:"problems"`
	// PrivateProjects are the private projects whose experiments the blocks show.
	PrivateProjects []string `json:"private_projects"`
}

// The kinds of blocks.
const (
	BlockChart    = "chart"
	BlockTable    = "table"
	BlockPictures = "pictures"
)

// ReportBlock is a chart, a table or the pictures of some experiments.
type ReportBlock struct {
	Kind  string `json:"kind"`
	Line  int    `json:"line"`
	Title string `json:"title"`
	// Problems are its mistakes; a block with any shows nothing else.
	Problems []Problem `json:"problems"`
	// Runs are the experiments that it shows, the best first, of Total that it selects.
	Runs    []ReportRun `json:"runs"`
	Total   int         `json:"total"`
	Ranking *Ranking    `json:"ranking"`
	// Notes say how the experiments were chosen, and what is left out.
	Notes []string `json:"notes"`

	// A chart block has one chart for each of Metrics. X is step, epoch or time.
	Metrics   []string `json:"metrics,omitempty"`
	X         string   `json:"x,omitempty"`
	LogX      bool     `json:"log_x,omitempty"`
	LogY      bool     `json:"log_y,omitempty"`
	Smoothing float64  `json:"smoothing,omitempty"`

	// Columns are those of a table after the name of the experiment.
	Columns []ReportColumn `json:"columns,omitempty"`

	// A pictures block shows the newest Count of the pictures that match Files.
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
	// Color is its place among the colours of lines, the same in all charts of a report where that is possible.
	Color int `json:"color"`
	// Cells belong to the columns of a table.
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

// ReportPicturesAnswer has the pictures of a pictures block.
type ReportPicturesAnswer struct {
	Runs []ReportPictures `json:"runs"`
}

// ReportPictures are the chosen pictures of one experiment, the oldest first.
type ReportPictures struct {
	Experiment uint64      `json:"experiment"`
	Pictures   []MediaFile `json:"pictures"`
	// Note says why there are none.
	Note  string `json:"note"`
	Codes Codes  `json:"codes,omitzero"`
}

// SavedView is the address of a page under a name that the whole lab sees.
type SavedView struct {
	ID   uint64 `json:"id"`
	Name string `json:"name"`
	// Address is a path with its query, such as /queue?state=failed.
	Address string `json:"address"`
	// Project is the one that the address is about, empty for none. While that is private, only its readers see the view.
	Project  string    `json:"project"`
	Author   string    `json:"author"`
	Revision uint64    `json:"revision"`
	EditedAt time.Time `json:"edited_at"`
	MayEdit  bool      `json:"may_edit"`
}

// SavedViewsAnswer lists the lab's views by name.
type SavedViewsAnswer struct {
	Views []SavedView `json:"views"`
}

// SavedViewRequest saves a view, or changes one; in a change, what is left out stays.
type SavedViewRequest struct {
	Name string `json:"name,omitempty"`
	// Address may be copied from a browser, with the machine's name in front.
	Address string `json:"address,omitempty"`
	// Revision is as in ReportRequest.
	Revision uint64 `json:"revision,omitempty"`
}

// ReportFileName gives the name of an exported report. It keeps only what every file system takes.
func ReportFileName(title string) string {
	words := strings.FieldsFunc(title, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsMark(r) })
	name := []rune(cmp.Or(strings.Join(words, "-"), "report"))
	return string(name[:min(len(name), 60)]) + ".html"
}
