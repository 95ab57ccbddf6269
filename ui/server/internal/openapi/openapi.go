// Package openapi generates the OpenAPI document from the route table and the Go types of the API.
package openapi

import (
	"encoding"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Route describes one operation of the API.
type Route struct {
	Method  string
	Path    string // a gorilla/mux pattern
	Summary string
	Role    fsm.Role // empty if the route needs no token
	Stream  bool
	In, Out any // values of the request and response body types; nil for none
	Query   []Parameter
}

func (r Route) open() bool { return r.Role == "" }

// Parameter describes a query parameter.
type Parameter struct {
	Name  string
	Kind  string // a JSON Schema type
	About string
	Enum  []string
	Many  bool // it may be repeated
}

type object = map[string]any

// Document returns the OpenAPI 3.1 description of the routes as JSON.
func Document(table []Route, version string) ([]byte, error) {
	d := describer{schemas: object{}}
	paths := object{}
	for _, row := range table {
		path := PlainPath(row.Path)
		item, _ := paths[path].(object)
		if item == nil {
			item = object{}
			paths[path] = item
		}
		item[strings.ToLower(row.Method)] = d.operation(row)
	}
	d.schema(reflect.TypeFor[api.Error]())
	doc := object{
		"openapi": "3.1.0",
		"info": object{"title": "cvlab", "version": version,
			"description": "One experiment queue for a lab's GPUs. Times are RFC 3339 in UTC, durations are in seconds, and sizes are in bytes."},
		"servers":    []object{{"url": "/", "description": "Any node of the cluster"}},
		"paths":      paths,
		"components": object{"schemas": d.schemas, "securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}}},
		"security":   []object{{"token": []string{}}},
	}
	data, err := json.MarshalIndent(doc, "", " ")
	if err != nil {
		return nil, fmt.Errorf("encode the OpenAPI document: %w", err)
	}
	return data, nil
}

// PlainPath takes the patterns out of a route's path: {id:[0-9]+} becomes {id}.
func PlainPath(path string) string {
	var b strings.Builder
	for part := range strings.SplitSeq(path, "/") {
		if name, _, found := strings.Cut(part, ":"); found && strings.HasPrefix(part, "{") {
			part = name + "}"
		}
		b.WriteString("/" + part)
	}
	return strings.TrimPrefix(b.String(), "/")
}

type describer struct{ schemas object }

// operationID names a route for generators of clients: GET /api/queue/{id}/logs becomes getQueueIdLogs. It follows from the route, so it stays.
func operationID(row Route) string {
	if row.Path == "/metrics" {
		return "getPrometheusMetrics" // getMetrics is /api/metrics
	}
	id := strings.ToLower(row.Method)
	for word := range strings.FieldsFuncSeq(strings.TrimPrefix(PlainPath(row.Path), "/api"), func(r rune) bool { return strings.ContainsRune("/{}._-", r) }) {
		id += strings.ToUpper(word[:1]) + word[1:]
	}
	return id
}

func (d describer) operation(row Route) object {
	op := object{"summary": row.Summary, "operationId": operationID(row), "responses": d.responses(row)}
	if row.open() {
		op["security"] = []object{}
	} else {
		op["x-role"] = string(row.Role)
	}
	if row.In != nil {
		op["requestBody"] = object{"content": object{"application/json": object{"schema": d.schema(reflect.TypeOf(row.In))}}}
	}
	var params []object
	for part := range strings.SplitSeq(PlainPath(row.Path), "/") {
		if name, found := strings.CutPrefix(part, "{"); found {
			kind := "string"
			if strings.Contains(row.Path, part[:len(part)-1]+":[0-9]+}") {
				kind = "integer"
			}
			params = append(params, object{"name": strings.TrimSuffix(name, "}"), "in": "path", "required": true, "schema": object{"type": kind}})
		}
	}
	for _, p := range row.Query {
		if row.open() && p.Name == "consistent" {
			continue
		}
		params = append(params, describeParameter(p))
	}
	switch {
	case row.open():
	case row.Method == http.MethodGet:
		params = append(params, object{"name": api.HeaderIndex, "in": "header", "description": "The index that a write returned; the response then includes that write, on any node", "schema": object{"type": "integer"}})
	default:
		params = append(params, object{"name": api.HeaderKey, "in": "header", "description": "A unique string that you choose; a request repeated with the same key within a week is applied only once", "schema": object{"type": "string"}})
	}
	if len(params) > 0 {
		op["parameters"] = params
	}
	return op
}

// eventsHelp says what a stream of events has; x-events beside it has the types.
const eventsHelp = `Each stream starts with hello. If it has "resumed": false, the client must reload all its data.
experiment carries the current state of experiments, after each change and while they run. ended is sent once for each attempt that finishes.
queue carries the start order of pending experiments. device and cluster are sent when a machine or the membership changes.
An event's id is an index in the cluster's log. Send the last id as Last-Event-ID to any node to resume without missing events. Events without an id, such as progress, are sent again.`

func describeParameter(p Parameter) object {
	schema := object{"type": p.Kind}
	if len(p.Enum) > 0 {
		schema["enum"] = p.Enum
	}
	if p.Many {
		schema = object{"type": "array", "items": schema}
	}
	return object{"name": p.Name, "in": "query", "description": p.About, "schema": schema}
}

func (d describer) responses(row Route) object {
	status, content := "200", object{}
	switch {
	case row.Out != nil:
		content["application/json"] = object{"schema": d.schema(reflect.TypeOf(row.Out))}
	case row.Path == "/api/events":
		content["text/event-stream"] = object{"schema": object{"type": "string", "description": eventsHelp}, "x-events": object{
			api.TopicHello: d.schema(reflect.TypeFor[api.Hello]()), api.TopicExperiment: d.schema(reflect.TypeFor[api.ExperimentsEvent]()),
			api.TopicEnded: d.schema(reflect.TypeFor[api.EndedEvent]()), api.TopicQueue: d.schema(reflect.TypeFor[api.QueueEvent]()),
			api.TopicDevice: d.schema(reflect.TypeFor[api.Device]()), api.TopicCluster: d.schema(reflect.TypeFor[api.ClusterStatus]()),
		}}
	case row.Stream:
		content["text/event-stream"] = object{}
	case strings.HasSuffix(row.Path, ".json"):
		content["application/json"] = object{"schema": object{"type": "object"}}
	case row.Method == http.MethodGet:
		content["text/plain"] = object{"schema": object{"type": "string"}}
	}
	switch row.Out.(type) {
	case api.Added, api.NewToken, api.Reserved:
		status = "201"
	case api.Report, api.SavedView:
		if row.Method == http.MethodPost {
			status = "201"
		}
	}
	good := object{"description": "Success"}
	if len(content) > 0 {
		good["content"] = content
	}
	return object{status: good, "default": object{"description": "Error", "content": object{
		"application/problem+json": object{"schema": object{"$ref": "#/components/schemas/Error"}}}}}
}

// schema gives the JSON schema of a type; named structs become components.
func (d describer) schema(t reflect.Type) object {
	switch t {
	case reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case reflect.TypeFor[api.Duration]():
		return object{"type": []string{"number", "string"}, "description": "Seconds, or a string such as 12h"}
	case reflect.TypeFor[api.Params]():
		return object{"type": "object", "additionalProperties": object{}}
	case reflect.TypeFor[api.Number]():
		return object{"type": []string{"number", "null"}, "description": "null for a non-finite value, such as NaN"}
	case reflect.TypeFor[fsm.Priority]():
		return object{"type": "string", "enum": fsm.Priorities()}
	case reflect.TypeFor[fsm.Class]():
		return object{"type": "string", "enum": append([]fsm.Class{""}, fsm.Classes()...)}
	case reflect.TypeFor[fsm.Role]():
		return object{"type": "string", "enum": []fsm.Role{fsm.Viewer, fsm.Member, fsm.Admin}}
	case reflect.TypeFor[json.RawMessage]():
		return object{}
	case reflect.TypeFor[message.Message]():
		return d.named("Message", object{"anyOf": []object{{"type": "string"}, {"type": "object", "required": []string{"code"},
			"properties": object{"code": object{"type": "string"}, "args": object{"type": "object"}}}}})
	case reflect.TypeFor[api.Codes]():
		return d.named("Codes", object{"type": "object", "additionalProperties": d.schema(t.Elem()),
			"description": "The message code and arguments of each sibling text field, keyed by field name"})
	case reflect.TypeFor[fsm.Status]():
		return object{"type": "string", "enum": fsm.Statuses()}
	}
	if t.Kind() != reflect.Pointer && t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return object{"type": "string"}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return object{"anyOf": []object{d.schema(t.Elem()), {"type": "null"}}}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return object{"type": "string", "contentEncoding": "base64"}
		}
		return object{"type": "array", "items": d.schema(t.Elem())}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": d.schema(t.Elem())}
	case reflect.Struct:
		return d.component(t)
	case reflect.Interface:
		return object{}
	}
	return object{"type": "integer"}
}

// named makes a schema a component.
func (d describer) named(name string, schema object) object {
	d.schemas[name] = schema
	return object{"$ref": "#/components/schemas/" + name}
}

// componentName gives a type's name as the description's readers may have it: answer[pkg.rows] becomes AnswerRows.
func componentName(name string) string {
	name, of, _ := strings.Cut(strings.TrimSuffix(name, "]"), "[")
	name = strings.ToUpper(name[:1]) + name[1:]
	if of != "" {
		name += componentName(of[strings.LastIndex(of, ".")+1:])
	}
	return name
}

func (d describer) component(t reflect.Type) object {
	name := componentName(t.Name())
	ref := object{"$ref": "#/components/schemas/" + name}
	if _, known := d.schemas[name]; known {
		return ref
	}
	s := object{"type": "object"}
	d.schemas[name] = s // before the fields, which may name it again
	properties, required := object{}, []string{}
	for _, f := range reflect.VisibleFields(t) {
		tag, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous || tag == "-" || !f.IsExported() {
			continue
		}
		schema := d.schema(f.Type)
		if roles, ok := schema["enum"].([]fsm.Role); ok && f.Tag.Get("openapi") == "maybe-empty" {
			schema["enum"] = append(roles, "")
		}
		properties[tag] = schema
		if !strings.Contains(options, "omit") {
			required = append(required, tag)
		}
	}
	slices.Sort(required)
	s["properties"], s["required"] = properties, required
	return ref
}
