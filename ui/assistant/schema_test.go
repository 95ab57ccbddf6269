package assistant

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// Model services reject a whole request for one object without properties or one list of types.
func TestSchemasArePortable(t *testing.T) {
	near, far := mcp.NewInMemoryTransports()
	server, err := newServer(Options{Write: true}).Connect(t.Context(), far, nil)
	if err != nil {
		t.Fatal(err)
	}
	session, err := mcp.NewClient(&mcp.Implementation{Name: "test"}, nil).Connect(t.Context(), near, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := errors.Join(session.Close(), server.Wait()); err != nil {
			t.Error(err)
		}
	}()
	list, err := session.ListTools(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	lists := 0
	for _, tool := range list.Tools {
		data, err := json.Marshal(tool.InputSchema)
		schema := string(data)
		if err != nil || strings.Contains(schema, `"type":[`) || strings.Count(schema, `"properties":{`) != strings.Count(schema, `"type":"object"`) {
			t.Errorf("%s: %s, %v", tool.Name, schema, err)
		}
		lists += strings.Count(schema, `"type":"array"`)
	}
	if lists == 0 {
		t.Error("no tool has a list")
	}
}
