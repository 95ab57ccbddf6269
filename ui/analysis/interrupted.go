package analysis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Interrupted returns the IDs of the interrupted trials among those with the given indexes.
func (t *Table) Interrupted(members []int) (ids []uint64) {
	for _, i := range members {
		if t.trials[i].Interrupted {
			ids = append(ids, t.trials[i].ID)
		}
	}
	return ids
}

// InterruptedNotes returns the note that a comparison needs if it has interrupted experiments.
func InterruptedNotes(ids []uint64) []message.Message {
	if len(ids) == 0 {
		return nil
	}
	return []message.Message{message.New("resume.interrupted_runs", "experiments", ListIDs(ids))}
}

// ListIDs formats the lowest of ids, and the number of the others.
func ListIDs(ids []uint64) string {
	var words []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		words = append(words, fmt.Sprint("#", id))
	}
	return listFirst(words)
}

// maxListed is the maximum number of runs that notes name.
const maxListed = 10

func listFirst(words []string) string {
	if more := len(words) - maxListed; more > 0 {
		words = append(words[:maxListed], fmt.Sprintf("… (+%d)", more))
	}
	return strings.Join(words, ", ")
}
