package server

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/export"
	"github.com/deveronica/cvlab/ui/server/internal/openapi"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// parameter describes a query parameter: its type, used for request validation and the API
// description, and its purpose.
type parameter struct {
	kind  string // JSON Schema type
	about string
	enum  []string
	// many marks a repeatable parameter. For any other, only the first value would be read.
	many bool
}

// parameters holds the parameters of all routes by name. If a route uses a name with a different
// meaning, the key is prefixed with its path.
var parameters = sync.OnceValue(func() map[string]parameter {
	var statuses []string
	for _, s := range fsm.Statuses() {
		statuses = append(statuses, string(s))
	}
	return map[string]parameter{
		"accept_loss":                            {kind: "boolean", about: "Remove the machine without a handover, and lose what only it has"},
		"give_to":                                {kind: "string", about: "Transfer the private projects, datasets and environments to this user; also works after the removal"},
		"omit":                                   {kind: "string", about: "Parts of the runs to leave out; metrics includes the package list", enum: export.Omittable(), many: true},
		"/api/storage node":                      {kind: "string", about: "Only this machine, by name or ID"},
		"active":                                 {kind: "boolean", about: "true returns only unfinished items, false only finished ones"},
		"all":                                    {kind: "boolean", about: "Include all users (administrators only)"},
		"analysis":                               {kind: "boolean", about: "Include means over seeds, hyperparameter importance and suggestions for what to try next"},
		"as_dict":                                {kind: "boolean", about: "Return series instead of rows"},
		"attempt":                                {kind: "integer", about: "Attempt number; defaults to the latest"},
		"consistent":                             {kind: "boolean", about: "Synchronize with the leader first, so that the response is up to date"},
		"copy":                                   {kind: "boolean", about: "Return a config that reproduces the submission"},
		"by":                                     {kind: "string", about: "Group by user, project or both"},
		"columns":                                {kind: "integer", about: "Terminal width in columns"},
		"cursor":                                 {kind: "string", about: "Start of the page: the next field of the previous page"},
		"daily":                                  {kind: "boolean", about: "Return a row for each day (UTC) instead of each month"},
		"deleted":                                {kind: "boolean", about: "Return only the deleted items that you can restore"},
		"directory":                              {kind: "string", about: "Only the files below this directory"},
		"downsample":                             {kind: "integer", about: "Maximum number of rows"},
		"dry_run":                                {kind: "boolean", about: "Validate the request without applying it"},
		"errors":                                 {kind: "boolean", about: "Find the first error instead of searching for text"},
		"everyone":                               {kind: "boolean", about: "Select the default limits, which apply to users who have none of their own"},
		"files":                                  {kind: "string", about: "File name pattern or directory"},
		"from":                                   {kind: "integer", about: "Byte offset to start at"},
		"past":                                   {kind: "integer", about: "Also return the attempts that ended within this many minutes, up to a week"},
		"hours":                                  {kind: "integer", about: "Hours of history, from 1 to 24"},
		"id":                                     {kind: "string", about: "Experiment IDs, comma-separated or repeated", many: true},
		"key":                                    {kind: "string", about: "Exact series name, which may contain commas", many: true},
		"index":                                  {kind: "integer", about: "X-Cvlab-Index of an earlier response; with wait, respond when something has changed since that index"},
		"keys":                                   {kind: "string", about: "Comma-separated series names; defaults to all", many: true},
		"include_private":                        {kind: "boolean", about: "Also export the runs of private projects other than the report's own; only for its author or an administrator"},
		"language":                               {kind: "string", about: "Language of the text that cvlab adds", enum: []string{"en", "ko"}},
		"limit":                                  {kind: "integer", about: "Maximum number of items"},
		"max":                                    {kind: "integer", about: "Maximum number of bytes"},
		"metrics":                                {kind: "string", about: "Series names; defaults to all", many: true},
		"month":                                  {kind: "string", about: "Filter by month, such as 2026-12"},
		"node":                                   {kind: "string", about: "Name or ID of the machine that ran the latest attempt"},
		"off":                                    {kind: "boolean", about: "Confirm that the machine is permanently powered off"},
		"offset":                                 {kind: "integer", about: "Number of items to skip"},
		"only":                                   {kind: "string", about: "Find all errors, all warnings and errors, or the first line of each epoch", enum: []string{"errors", "warnings", "epochs"}},
		"optional":                               {kind: "boolean", about: "If nothing is found, respond with status 200 and the field problem"},
		"points":                                 {kind: "integer", about: "Maximum number of points per series"},
		"project":                                {kind: "string", about: "Project name"},
		"rank":                                   {kind: "integer", about: "Machine of a multi-node attempt, counted from 0"},
		"since":                                  {kind: "string", about: "Only experiments that are unfinished or that finished at or after this time, such as 2026-12-19, 2026-12-19T14:30, today or -7d"},
		"rows":                                   {kind: "integer", about: "Terminal height in rows"},
		"sample":                                 {kind: "string", about: "Only the files of this sample, across all steps"},
		"series":                                 {kind: "string", about: "Media series ID"},
		"size":                                   {kind: "integer", about: "Return a thumbnail of at most this width and height in pixels, up to 1024"},
		"step":                                   {kind: "number", about: "Only the files of this step"},
		"version":                                {kind: "string", about: "Any string that changes with the file; allows browsers to cache the response for 10 minutes"},
		"set":                                    {kind: "string", about: "Config override as KEY=VALUE, where VALUE is YAML", many: true},
		"owner":                                  {kind: "string", about: "The dataset's owner; defaults to you, or to the only user who shares a dataset of that name with you"},
		"sha256":                                 {kind: "integer", about: "Return the checksum of this many bytes instead of the content"},
		"training":                               {kind: "string", about: "In a run with several trainings, the number of one, or each for the named series of every one"},
		"smoothing":                              {kind: "number", about: "Smoothing factor, from 0 to less than 1"},
		"file":                                   {kind: "string", about: "Read this file instead of the output; one of the attempt's logs"},
		"source":                                 {kind: "string", about: "A run and one of its files, such as 17:best, 17:last, 17.2:best (of its second training), sweep:17:best or 17/checkpoints/*.pt"},
		"sort":                                   {kind: "string", about: "Sort key: one of " + strings.Join(present.SortWords(), ", ") + "; prefix it with - to reverse the order"},
		"status":                                 {kind: "string", about: "Filter by status", enum: statuses, many: true},
		"sweep":                                  {kind: "integer", about: "ID of the sweep's first experiment"},
		"tail":                                   {kind: "integer", about: "Return only this many lines from the end"},
		"text":                                   {kind: "string", about: api.SearchHelp + "\nstatus:paused finds the pending experiments that time-slicing has paused."},
		"topic":                                  {kind: "string", about: "Filter by event type", enum: api.Topics(), many: true},
		"/api/queue name":                        {kind: "string", about: "Only experiments with exactly this name"},
		"/api/results metric":                    {kind: "string", about: "Rank by this metric instead of the sweep's or project's"},
		"/api/results goal":                      {kind: "string", about: "Whether lower or higher is better; by default it follows from the metric's name", enum: []string{"min", "max"}},
		"/api/results resolve":                   {kind: "string", about: "A metric name, such as one from a saved view, to look up in resolved", many: true},
		"/api/datasets/{name} node":              {kind: "string", about: "Only delete the copies on this machine", many: true},
		"/api/events project":                    {kind: "string", about: "Only events about this project's experiments", many: true},
		"/api/events user":                       {kind: "string", about: "Only events about this user's experiments; me selects your own", many: true},
		"to":                                     {kind: "number", about: "Last step"},
		"until":                                  {kind: "string", about: "Only experiments that finished before this time"},
		"wait":                                   {kind: "string", about: "How long to wait for a change before responding anyway, such as 60s; at most 10m"},
		"brief":                                  {kind: "boolean", about: "Omit what is slow to find: the cache sizes and transfer progress of datasets, or all of a project but your defaults"},
		"whole":                                  {kind: "boolean", about: "Use the entire sweep instead of this experiment alone"},
		"zone":                                   {kind: "string", about: "Time zone for dates, such as Asia/Seoul or +09:00; defaults to UTC"},
		"write":                                  {kind: "boolean", about: "Enable the tools that submit, cancel and retry"},
		"user":                                   {kind: "string", about: "User name"},
		"/api/metrics from":                      {kind: "number", about: "First step"},
		"/api/queue/{id}/metrics from":           {kind: "number", about: "First step"},
		"/api/queue/{id}/logs/find text":         {kind: "string", about: "Text that a line must contain, case-insensitive"},
		"/api/table at":                          {kind: "string", about: "Values at the goal's best step (the default), last values, or each metric's own best", enum: []string{api.AtBest, api.AtLast, api.AtEach}},
		"/api/table by":                          {kind: "string", about: "Settings to group by, or none; defaults to all that differ, except seeds and labels", many: true},
		"/api/table digits":                      {kind: "integer", about: "Number of decimals"},
		"/api/table format":                      {kind: "string", about: "Also return the table in this format, in the field text", enum: []string{api.FormatMarkdown, api.FormatCSV, api.FormatLaTeX}},
		"/api/table goal":                        {kind: "string", about: "min or max; inferred from the metric's name by default"},
		"/api/table include":                     {kind: "string", about: "Also average failed, stopped, cancelled or unfinished experiments", many: true},
		"/api/table metric":                      {kind: "string", about: "Metrics to show; the prefix last., min. or max. overrides at", many: true},
		"/api/table percent":                     {kind: "boolean", about: "Display scores between 0 and 1 as percentages"},
		"/api/table rank":                        {kind: "string", about: "Metric that determines the best step"},
		"/api/table sort":                        {kind: "string", about: "Metric by which rows are sorted, best first"},
		"/api/table sweep":                       {kind: "string", about: "Sweeps, each by the ID of any of its experiments", many: true},
		"/api/usage since":                       {kind: "string", about: "First day or month, such as 2026-12-01 or 2026-12, or an age such as 30d"},
		"/api/usage until":                       {kind: "string", about: "Last day or month"},
		"/api/queue/list status":                 {kind: "string", about: "Filter by status; cvlab-kit's status names are also accepted"},
		"/api/runs/{name}/{run}/metrics metrics": {kind: "string", about: "Series names; defaults to all", many: true},
	}
})

// parameterOf returns the definition of a route's parameter.
func parameterOf(row route, name string) parameter {
	all := parameters()
	if p, own := all[openapi.PlainPath(row.path)+" "+name]; own {
		return p
	}
	return all[name]
}

// accepted returns the parameters that a route accepts, including those common to all reads.
func (row route) accepted() []string {
	if row.method != http.MethodGet {
		return row.query
	}
	accepted := append(slices.Clone(row.query), "consistent")
	if row.waits != nil {
		accepted = append(accepted, "index", "wait")
	}
	return accepted
}

// checkQuery rejects parameters that would be ignored. A misspelled filter would match everything,
// and a script that relies on it would be wrong without any error. URLs that browsers open are
// exempt, since they may carry foreign parameters, such as those that chat programs add.
func checkQuery(row route, r *http.Request) error {
	if row.path == "" || row.role == signin.Anyone || r.URL.RawQuery == "" {
		return nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return api.NewError(http.StatusBadRequest, message.New("api.query_unreadable"), message.New("api.encode_query"))
	}
	accepted := row.accepted()
	for name, values := range query {
		if !slices.Contains(accepted, name) {
			return api.NewError(http.StatusBadRequest, message.New("api.parameter_unknown", "parameter", message.Clip(name, 50)), suggestParameter(name, accepted))
		}
		p := parameterOf(row, name)
		if len(values) > 1 && !p.many {
			return api.NewError(http.StatusBadRequest, message.New("api.parameter_repeated", "parameter", name))
		}
		if _, err := strconv.ParseBool(values[0]); p.kind == "boolean" && values[0] != "" && err != nil {
			return api.NewError(http.StatusBadRequest, message.New("api.parameter_not_boolean", "parameter", name))
		}
	}
	return nil
}

// suggestParameter returns a hint with the parameter that was probably intended, or else with all
// valid ones.
func suggestParameter(name string, accepted []string) message.Message {
	near := ownName(strings.ToLower(name))
	if !slices.Contains(accepted, near) {
		near = spec.Nearest(name, accepted)
	}
	switch {
	case near != "":
		return message.New("api.parameter_meant", "parameter", near)
	case len(accepted) > 0:
		return message.New("api.parameters", "parameters", strings.Join(slices.Sorted(slices.Values(accepted)), ", "))
	}
	return message.New("api.no_parameters")
}

// ownName maps a parameter name used by other APIs or by the web UI to this API's name.
func ownName(name string) string {
	switch name {
	case "state", "states", "statuses":
		return "status"
	case "q", "query", "search", "filter", "tag", "tags", "name":
		return "text"
	case "owner", "by", "username":
		return "user"
	case "machine", "device", "host", "host_id":
		return "node"
	case "order", "order_by", "orderby", "sort_by":
		return "sort"
	case "n", "count", "size", "page_size", "per_page":
		return "limit"
	case "page", "next", "offset", "after_id":
		return "cursor"
	case "after", "start", "start_date", "from", "begin", "ended_after":
		return "since"
	case "before", "end", "end_date", "to", "ended_before":
		return "until"
	case "tz", "timezone", "time_zone":
		return "zone"
	case "batch", "group", "sweep_id":
		return "sweep"
	case "event", "events", "type", "types", "kind":
		return "topic"
	case "ids", "experiment", "experiments":
		return "id"
	case "metric", "names", "columns":
		return "keys"
	}
	return ""
}
