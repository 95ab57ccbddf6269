package assistant

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// portableSchemas is middleware that lists the tools with the subset of JSON Schema that model
// services accept. Calls are still validated against the full schemas, so null remains allowed for
// an optional argument.
func portableSchemas(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, r mcp.Request) (mcp.Result, error) {
		result, err := next(ctx, method, r)
		list, ok := result.(*mcp.ListToolsResult)
		if err != nil || !ok {
			return result, err
		}
		for i, original := range list.Tools {
			tool := *original
			schema := map[string]any{}
			data, err := json.Marshal(tool.InputSchema)
			if err == nil {
				err = json.Unmarshal(data, &schema)
			}
			if err != nil {
				return nil, fmt.Errorf("convert the schema of %s: %w", tool.Name, err)
			}
			simplify(schema)
			tool.InputSchema = schema
			list.Tools[i] = &tool
		}
		return list, nil
	}
}

// simplify gives a schema a single type, as Gemini requires, and an object its properties, as
// OpenAI does.
func simplify(schema map[string]any) {
	if types, ok := schema["type"].([]any); ok {
		types = slices.DeleteFunc(types, func(t any) bool { return t == "null" })
		if len(types) == 1 {
			schema["type"] = types[0]
		}
	}
	if schema["type"] == "object" && schema["properties"] == nil {
		schema["properties"] = map[string]any{}
	}
	properties, _ := schema["properties"].(map[string]any)
	children := slices.AppendSeq([]any{schema["items"]}, maps.Values(properties))
	for _, child := range children {
		if child, ok := child.(map[string]any); ok {
			simplify(child)
		}
	}
}
