package assistant

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func TestNewConditionIsDescribed(t *testing.T) {
	conditions := api.Conditions{{Type: "throttled", Severity: api.SeverityWarning, Message: "Its GPU\nis throttled", Remedy: "Check the fans"}}
	const want = `warning: "Its GPU\nis throttled" (remedy: "Check the fans")`
	for _, got := range []string{
		summary(api.Experiment{Status: fsm.Running, Conditions: conditions}),
		explain(api.Explanation{Status: fsm.Running, Conditions: conditions}, time.Now()),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %s in:\n%s", want, got)
		}
	}
}
