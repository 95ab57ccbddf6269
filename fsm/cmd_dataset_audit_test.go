package fsm

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

// An audit message that datasetAudits lacks would reveal the name of a private dataset.
func TestEveryDatasetAuditIsRecognized(t *testing.T) {
	templates, err := message.Source(message.English)
	if err != nil {
		t.Fatal(err)
	}
	for code, text := range templates {
		namesDataset := strings.HasPrefix(code, "state.audit_") && strings.Contains(text, "{dataset}")
		if got := datasetAudits.Of(message.New(code)); got != namesDataset {
			t.Errorf("datasetAudits has %v for %s: %q", got, code, text)
		}
	}
}
