package message_test

import (
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm/message"
)

// A stored message is a code, and shows as such if the catalog lacks its text. Remove a code from
// the list only if no release wrote it to the state or to a file.
func TestStoredMessagesKeepTheirText(t *testing.T) {
	catalog, err := message.Source(message.English)
	if err != nil {
		t.Fatal(err)
	}
	codes, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	for code := range strings.FieldsSeq(string(codes)) {
		if catalog[code] == "" {
			t.Errorf("the message %s is gone", code)
		}
	}
}
