//go:build full

package archtest

import (
	"go/token"
	"go/types"
	"testing"
)

// TestViewLeadsToNoGenericMethods protects the build time: nearly every package uses fsm.View, and
// compiles the methods of each generic type that is reachable from it.
func TestViewLeadsToNoGenericMethods(t *testing.T) {
	fsm, err := exportImporter(t, token.NewFileSet()).Import(module + "fsm")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	var walk func(path string, typ types.Type)
	walk = func(path string, typ types.Type) {
		if seen[typ.String()] {
			return
		}
		seen[typ.String()] = true
		switch typ := types.Unalias(typ).(type) {
		case *types.Named:
			if typ.TypeArgs().Len() > 0 && (typ.NumMethods() > 0 || types.IsInterface(typ)) {
				t.Errorf("%s is a %s, which has methods; use functions, as fsm's sorted does", path, typ)
				return
			}
			walk(path, typ.Underlying())
		case *types.Struct:
			for field := range typ.Fields() {
				walk(path+"."+field.Name(), field.Type())
			}
		case interface{ Elem() types.Type }:
			walk(path, typ.Elem())
		}
	}
	walk("View", fsm.Scope().Lookup("View").Type())
	if !seen[module+"fsm.tables"] {
		t.Error("the walk did not reach the tables")
	}
}
