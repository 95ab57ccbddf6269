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
	"github.com/deveronica/cvlab/ui/server/internal/openapi"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// parameter is what may be said of a word in a query: its type, for the check of requests and the description of the API, and what it does.
type parameter struct {
	kind  string // of JSON Schema
	about string
	enum  []string
	// many marks what can be given several times; everything else would be read once, and the rest ignored.
	many bool
}

// parameters has those of all routes by name. Where a route means something else by a name, its path stands in front.
var parameters = sync.OnceValue(func() map[string]parameter {
	var statuses []string
	for _, s := range fsm.Statuses() {
		statuses = append(statuses, string(s))
	}
	return map[string]parameter{
		"active":                                 {kind: "boolean", about: "true: only what has not ended; false: only what has"},
		"all":                                    {kind: "boolean", about: "everybody's, for an administrator"},
		"analysis":                               {kind: "boolean", about: "adds the means over seeds, which settings matter, and what to try next"},
		"as_dict":                                {kind: "boolean", about: "series instead of rows"},
		"attempt":                                {kind: "integer", about: "number of the attempt; the newest without it"},
		"consistent":                             {kind: "boolean", about: "asks the leader first, so that the answer is the newest"},
		"copy":                                   {kind: "boolean", about: "a config that asks for the same when it is submitted"},
		"by":                                     {kind: "string", about: "sums by person, by project, or both"},
		"columns":                                {kind: "integer", about: "width of the terminal"},
		"cursor":                                 {kind: "string", about: "where the page begins: next of the page before"},
		"deleted":                                {kind: "boolean", about: "the deleted ones that you can restore, in place of the others"},
		"downsample":                             {kind: "integer", about: "at most so many rows"},
		"dry_run":                                {kind: "boolean", about: "only tries it"},
		"errors":                                 {kind: "boolean", about: "finds the first error instead of a text"},
		"everyone":                               {kind: "boolean", about: "the limits of each person who has none of their own"},
		"files":                                  {kind: "string", about: "a pattern of file names, or a directory"},
		"from":                                   {kind: "integer", about: "byte at which to begin"},
		"hours":                                  {kind: "integer", about: "how far back, 1 to 24"},
		"id":                                     {kind: "string", about: "numbers of experiments, separated by commas or one by one", many: true},
		"key":                                    {kind: "string", about: "name of a series as it is, also with commas", many: true},
		"index":                                  {kind: "integer", about: "X-Cvlab-Index of an answer: with wait, the next one comes when something has changed since"},
		"keys":                                   {kind: "string", about: "names of series, separated by commas; all without it", many: true},
		"language":                               {kind: "string", about: "of the words that cvlab adds", enum: []string{"en", "ko"}},
		"limit":                                  {kind: "integer", about: "at most so many"},
		"max":                                    {kind: "integer", about: "at most so many bytes"},
		"metrics":                                {kind: "string", about: "names of series; all without it", many: true},
		"month":                                  {kind: "string", about: "only this month, such as 2026-12"},
		"node":                                   {kind: "string", about: "name or ID of a machine on which the newest attempt ran"},
		"off":                                    {kind: "boolean", about: "says that the machine is switched off for good"},
		"offset":                                 {kind: "integer", about: "leaves out so many"},
		"only":                                   {kind: "string", about: "finds all errors, all warnings and errors, or the first line of each epoch", enum: []string{"errors", "warnings", "epochs"}},
		"points":                                 {kind: "integer", about: "at most so many points of a series"},
		"project":                                {kind: "string", about: "name of a project"},
		"rank":                                   {kind: "integer", about: "which machine of an attempt on several, from 0"},
		"since":                                  {kind: "string", about: "what has ended at this time or later, or not yet: 2026-12-19, 2026-12-19T14:30, today, -7d"},
		"rows":                                   {kind: "integer", about: "height of the terminal"},
		"sample":                                 {kind: "string", about: "only the files of this sample, at all steps"},
		"series":                                 {kind: "string", about: "id of a media series"},
		"size":                                   {kind: "integer", about: "gives a thumbnail of at most so many pixels each way, up to 1024"},
		"step":                                   {kind: "number", about: "only the files of this step"},
		"version":                                {kind: "string", about: "any text that changes with the file; lets a browser keep the answer for ten minutes"},
		"set":                                    {kind: "string", about: "KEY=VALUE, which changes a key of the config; VALUE is YAML", many: true},
		"sha256":                                 {kind: "integer", about: "gives the checksum of so many bytes instead"},
		"smoothing":                              {kind: "number", about: "from 0 to less than 1"},
		"sort":                                   {kind: "string", about: "one of " + strings.Join(present.SortWords(), ", ") + "; - in front turns it round"},
		"status":                                 {kind: "string", about: "only these", enum: statuses, many: true},
		"sweep":                                  {kind: "integer", about: "number of a sweep's first experiment"},
		"tail":                                   {kind: "integer", about: "only so many last lines"},
		"text":                                   {kind: "string", about: api.SearchHelp},
		"topic":                                  {kind: "string", about: "only these events", enum: api.Topics(), many: true},
		"/api/events project":                    {kind: "string", about: "only what happens to experiments of this project", many: true},
		"/api/events user":                       {kind: "string", about: "only what happens to experiments of this person; me is yourself", many: true},
		"to":                                     {kind: "number", about: "last step"},
		"until":                                  {kind: "string", about: "what has ended before this time"},
		"wait":                                   {kind: "string", about: "how long to wait for a change, such as 60s, at most 10m; then the answer comes in any case"},
		"whole":                                  {kind: "boolean", about: "the whole sweep, not only this experiment"},
		"zone":                                   {kind: "string", about: "time zone of dates, such as Asia/Seoul or +09:00; UTC without it"},
		"write":                                  {kind: "boolean", about: "offers the tools that submit, cancel and retry"},
		"user":                                   {kind: "string", about: "name of a person"},
		"/api/metrics from":                      {kind: "number", about: "first step"},
		"/api/queue/{id}/metrics from":           {kind: "number", about: "first step"},
		"/api/queue/{id}/logs/find text":         {kind: "string", about: "what a line must hold; case does not matter"},
		"/api/usage since":                       {kind: "string", about: "first day or month, such as 2026-12-01 or 2026-12, or 30d for 30 days ago"},
		"/api/usage until":                       {kind: "string", about: "last day or month"},
		"/api/queue/list status":                 {kind: "string", about: "a status, also in cvlab-kit's words"},
		"/api/runs/{name}/{run}/metrics metrics": {kind: "string", about: "names of series; all without it", many: true},
	}
})

// parameterOf gives what a route means by a name.
func parameterOf(row route, name string) parameter {
	all := parameters()
	if p, own := all[openapi.PlainPath(row.path)+" "+name]; own {
		return p
	}
	return all[name]
}

// taken gives the parameters of a route, with those that all reads have.
func (row route) taken() []string {
	if row.method != http.MethodGet {
		return row.query
	}
	taken := append(slices.Clone(row.query), "consistent")
	if row.waits != nil {
		taken = append(taken, "index", "wait")
	}
	return taken
}

// checkQuery refuses what nobody would read. A filter with a slip in its name would find everything, and a script that relies on it would be
// wrong without an error. What browsers open may have words of others in its address, such as those that chat programs add.
func checkQuery(row route, r *http.Request) error {
	if row.path == "" || row.role == signin.Anyone || r.URL.RawQuery == "" {
		return nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return api.NewError(http.StatusBadRequest, message.New("api.query_unreadable"), message.New("api.encode_query"))
	}
	taken := row.taken()
	for name, values := range query {
		if !slices.Contains(taken, name) {
			return api.NewError(http.StatusBadRequest, message.New("api.parameter_unknown", "parameter", message.Clip(name, 50)), meant(name, taken))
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

// meant says which parameter somebody was probably looking for, or else which ones there are.
func meant(name string, taken []string) message.Message {
	near := elsewhere(strings.ToLower(name))
	if !slices.Contains(taken, near) {
		near = spec.Nearest(name, taken)
	}
	switch {
	case near != "":
		return message.New("api.parameter_meant", "parameter", near)
	case len(taken) > 0:
		return message.New("api.parameters", "parameters", strings.Join(slices.Sorted(slices.Values(taken)), ", "))
	}
	return message.New("api.no_parameters")
}

// elsewhere gives our word for what other APIs, and our own pages, call a parameter.
func elsewhere(name string) string {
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
