package fastjson

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

// Digests in the state are made of these bytes.
func TestLendGivesWhatMarshalGivesAtOnce(t *testing.T) {
	for _, v := range []any{nil, "<a> & \u2028\n", map[string][]float64{"b": {1e-7}, "a": nil}, strings.Repeat("long ", 1<<20)} {
		want, _ := json.Marshal(v)
		var got []string
		if err := Lend(v, func(b []byte) { got = append(got, string(b)) }); err != nil || !slices.Equal(got, []string{string(want)}) {
			t.Errorf("%.50s is lent as %.50q, %v", want, got, err)
		}
	}
	if err := Lend(make(chan int), func([]byte) { t.Error("something was lent for a channel") }); err == nil {
		t.Error("a channel was encoded")
	}
}
