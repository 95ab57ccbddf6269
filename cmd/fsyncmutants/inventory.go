//go:build full

package main

import (
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

//go:embed syncs.txt
var inventory string

// test is a test function and its package. It is zero for a sync that no guarantee depends on.
type test struct{ pkg, name string }

// match returns the test for each site. It fails unless the inventory lists exactly these sites.
func match(sites []site, inventory string) (map[string]test, error) {
	tests := map[string]test{}
	unused := map[string]bool{}
	var errs []error
	var current *test
	for line := range strings.Lines(inventory) {
		words := strings.Fields(line)
		id := strings.Join(words, " ")
		switch {
		case len(words) == 0 || words[0] == "#":
		case line[0] == '\t' && current != nil && !unused[id]:
			tests[id] = *current
			unused[id] = true
		case words[0] == "test" && len(words) == 3:
			current = &test{words[1], words[2]}
		case words[0] == "unneeded:" && len(words) > 1:
			current = &test{}
		default:
			errs = append(errs, fmt.Errorf("syncs.txt: the line %q is malformed or repeated", id))
		}
	}
	for _, s := range sites {
		if !unused[s.id] {
			errs = append(errs, fmt.Errorf("%s: add this sync to cmd/fsyncmutants/syncs.txt, under a test that fails without it or a reason", s.id))
		}
		delete(unused, s.id)
	}
	for _, id := range slices.Sorted(maps.Keys(unused)) {
		errs = append(errs, fmt.Errorf("%s: this sync no longer exists; restore it, or update cmd/fsyncmutants/syncs.txt", id))
	}
	return tests, errors.Join(errs...)
}
