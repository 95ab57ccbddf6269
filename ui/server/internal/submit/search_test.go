package submit

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestAnOlderClusterRefusesASearch(t *testing.T) {
	old := fsm.New().View()
	if err := maySearch(old, &fsm.Spec{Search: &fsm.Search{}}); err == nil || !strings.Contains(err.Error(), "requires state version 8, but the cluster is at 1") {
		t.Errorf("a search: %v", err)
	}
	if err := maySearch(old, &fsm.Spec{}); err != nil {
		t.Errorf("a grid: %v", err)
	}
}
