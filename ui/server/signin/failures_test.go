package signin

import (
	"fmt"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

func TestGuessersDoNotFillTheMemory(t *testing.T) {
	f := newFailures()
	for i := range failPeople + 500 {
		if no := f.add(fmt.Sprint("10.0.", i), message.Plain("no")); no == nil {
			t.Fatal("a wrong token was not refused")
		}
	}
	if len(f.by) > failPeople {
		t.Errorf("%d addresses are remembered, the limit is %d", len(f.by), failPeople)
	}
}
