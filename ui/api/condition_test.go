package api

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

func TestConditionUsesTheTimeZoneOfTheReader(t *testing.T) {
	lost := time.Date(2026, 3, 1, 2, 44, 30, 0, time.UTC)
	resumed := lost.Add(6 * time.Minute)
	offline := message.New("condition.outage_at", "node", "gpu2", "time", message.Time(lost))
	text := message.New("condition.outage_resumed", "outage", offline, "nodes", []string{"gpu3"}, "time", message.Time(resumed))
	data, err := json.Marshal(NewCondition(ConditionOutage, SeverityInfo, text, message.Message{}))
	if err != nil {
		t.Fatal(err)
	}
	var c Condition
	if err := json.Unmarshal(data, &c); err != nil {
		t.Fatal(err)
	}
	if want := "gpu2 went offline at 2026-03-01 02:44 UTC; resumed on gpu3 at 2026-03-01 02:50 UTC"; c.Message != want {
		t.Errorf("Message = %q, want %q", c.Message, want)
	}
	seoul := resumed.In(time.FixedZone("KST", 9*60*60))
	if got, want := c.Text(seoul), "gpu2 went offline at 11:44; resumed on gpu3 at 11:50"; got != want {
		t.Errorf("Text() = %q, want %q", got, want)
	}
}
