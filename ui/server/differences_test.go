package server

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestDifferences(t *testing.T) {
	l := newLab(t)
	for _, config := range []string{
		"project: vit\\noptimizer: {name: adam, lr: [0.1, 0.01]}\\nseed: 1\\ncvlab: {command: train.sh}",
		"project: vit\\noptimizer: {name: adam, lr: 0.1}\\nseed: 1\\naugment: true\\ncvlab: {command: train.sh}",
	} {
		if w := l.ask("POST", "/api/queue/add", tokenAna, `{"config": "`+config+`"}`); w.Code != 201 {
			t.Fatal(w.Body)
		}
	}
	w := l.ask("GET", "/api/differences?id=3,1,2", tokenViewer, "")
	want := `{"keys":["optimizer.lr","augment"],"same":{"project":"vit","optimizer.name":"adam","seed":1,"command":"bash -c train.sh"},"runs":[` +
		`{"experiment":3,"values":{"optimizer.lr":0.1,"augment":true}},{"experiment":1,"values":{"optimizer.lr":0.1}},{"experiment":2,"values":{"optimizer.lr":0.01}}]}`
	if diff := cmp.Diff(want, strings.TrimSpace(w.Body.String())); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	for path, code := range map[string]int{"/api/differences": 400, "/api/differences?id=99": 404, "/api/differences?id=1": 200} {
		if w := l.ask("GET", path, tokenViewer, ""); w.Code != code {
			t.Errorf("%s: %d, want %d: %s", path, w.Code, code, w.Body)
		}
	}
}
