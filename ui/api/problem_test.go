package api

import "testing"

func TestErrorStatesEachProblemOnce(t *testing.T) {
	unplaced := Problem{Key: "search", Message: "no ranges", Hint: "add one"}
	placed := Problem{Line: 3, Column: 5, Message: "no ranges", Hint: "add one"}
	for want, e := range map[string]*Error{
		"search: no ranges\nadd one":           {Detail: "search: no ranges", Hint: "add one", Problems: []Problem{unplaced}},
		"line 3, column 5: no ranges\nadd one": {Detail: "no ranges", Hint: "add one", Problems: []Problem{placed}},

		"invalid\n  line 3, column 5: no ranges (add one)\n  no ranges (add one)": {Detail: "invalid", Problems: []Problem{placed, unplaced}},
	} {
		if got := e.Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
