package server

import (
	"encoding/json"
	"net/http"

	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/openapi"
)

func (s *Server) description(w http.ResponseWriter, r *http.Request) error {
	text, err := s.openapi()
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, json.RawMessage(text))
}

// OpenAPI returns the API description as OpenAPI 3.1 JSON, generated from the route table and the
// Go types.
func OpenAPI(version string) ([]byte, error) { return describe((&Server{}).routes(), version) }

func describe(table []route, version string) ([]byte, error) {
	routes := make([]openapi.Route, len(table))
	for i, row := range table {
		routes[i] = openapi.Route{
			Method: row.method, Path: row.path, Summary: row.summary, Role: row.role,
			Stream: row.stream, In: row.in, Out: row.out,
		}
		for _, name := range row.accepted() {
			p := parameterOf(row, name)
			routes[i].Query = append(routes[i].Query, openapi.Parameter{
				Name: name, Kind: p.kind, About: p.about, Enum: p.enum, Many: p.many,
			})
		}
	}
	return openapi.Document(routes, version)
}
