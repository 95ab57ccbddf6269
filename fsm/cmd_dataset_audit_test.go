//go:build full

package fsm

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

// A message that datasetAudits lacks would show everyone the name of a private dataset.
func TestEveryDatasetAuditIsRecognized(t *testing.T) {
	catalog, err := message.Source(message.English)
	if err != nil {
		t.Fatal(err)
	}
	for code, text := range catalog {
		namesDataset := strings.HasPrefix(code, "state.audit_") && strings.Contains(text, "{dataset}")
		if namesDataset != datasetAudits[code] {
			t.Errorf("%s: names a dataset is %t, but datasetAudits has %t", code, namesDataset, datasetAudits[code])
		}
	}
}
