package gpu

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Exclusions are the indexes and UUIDs of the GPUs that an administrator keeps out of the queue.
type Exclusions []string

// ParseExclusions parses indexes and UUIDs, which may be separated by commas or spaces.
func ParseExclusions(values []string) (Exclusions, error) {
	var all Exclusions
	for word := range strings.FieldsSeq(strings.ReplaceAll(strings.Join(values, " "), ",", " ")) {
		kind, rest, _ := strings.Cut(strings.ToUpper(word), "-")
		switch index, err := strconv.Atoi(word); {
		case err == nil && index >= 0:
			all = append(all, strconv.Itoa(index))
		case isUUID(word) || (rest != "" && slices.Contains([]string{"GPU", "MIG", "AMD"}, kind)):
			all = append(all, word)
		default:
			return nil, fmt.Errorf("%q is neither the index nor the UUID of a GPU; cvlab machine list --json lists both", word)
		}
	}
	return all, nil
}

// names reports whether word is the index or UUID of a GPU, or of the GPU that it is an instance
// of.
func names(word string, g GPU) bool {
	namesParent := g.Parent != "" && (strings.EqualFold(word, g.Parent) || word == strconv.Itoa(g.Index/100-1))
	return word == strconv.Itoa(g.Index) || strings.EqualFold(word, g.UUID) || namesParent
}

// apply sets the state of the excluded GPUs, and returns a warning for each exclusion that names
// none. The faults of an excluded GPU raise no alert.
func (x Exclusions) apply(gpus []GPU) (unmatched []message.Message) {
	for _, word := range x {
		found := false
		for i, g := range gpus {
			if names(word, g) {
				gpus[i].State = Excluded
				gpus[i].Trouble = message.Message{}
				found = true
			}
		}
		if !found && len(gpus) > 0 {
			unmatched = append(unmatched, message.New("gpu.exclusion_unmatched", "gpu", word))
		}
	}
	return unmatched
}
