package submit

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestAnOlderClusterRefusesASearch(t *testing.T) {
	old := fsm.New().View()
	if err := maySearch(old, &fsm.Spec{Search: &fsm.Search{}}); err == nil || !strings.Contains(err.Error(), "needs state version 8, and this cluster has 1") {
		t.Errorf("a search: %v", err)
	}
	if err := maySearch(old, &fsm.Spec{}); err != nil {
		t.Errorf("a grid: %v", err)
	}
}
