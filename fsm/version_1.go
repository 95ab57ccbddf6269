package fsm

import (
	_ "embed"
	"encoding/json"
	"sync"

	"github.com/deveronica/cvlab/fsm/message"
)

// sentencesOf1 holds the English messages of state version 1, by code. They are part of that
// version's state and must never change, regardless of the current wording.
//
//go:embed version_1.json
var sentencesOf1 []byte

var version1 = sync.OnceValue(func() *message.Catalogue {
	var source map[string]string
	must(json.Unmarshal(sentencesOf1, &source))
	return message.NewCatalogue(message.English, source)
})

// stored returns a message in the form in which the state's version stores it.
func (t *tx) stored(m message.Message) message.Message {
	if t.meta.version() >= Version2 {
		return m
	}
	return message.Plain(version1().Text(m))
}
