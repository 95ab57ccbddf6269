package spec

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/fsm"
)

var (
	epochsKey = pattern(`^(?i:(?:num_|n_?|max_|total_|nb_)?(?:train_)?epochs|max_epoch)$`)
	stepsKey  = pattern(`^(?i:(?:max|num|n|total)_(?:train(?:ing)?_)?(?:iters?|iterations|steps|updates)|train_steps)$`)
	// otherPhase matches the sections of a config whose totals are not those of the training.
	otherPhase = pattern(`(?i)sched|warm|eval|val|test|callback|sampl|diffus|env`)
)

// Totals returns the number of epochs and of steps that an experiment trains for, or 0 where that
// is unknown. Observed values take precedence over the command's options and the config.
func Totals(s *fsm.Spec, ordinal int, got Received) (epochs, steps int) {
	if s.NeedsKit() {
		return s.Epochs, 0
	}
	passed := PassedBy(s)
	config, _ := Flat(s, ordinal) // an unparsable one has no totals
	all := passed.Correct(slices.Concat(passed.Typed(), config), got)
	for _, p := range got.Parameters {
		all = append(all, fsm.Param{Key: p.Key, Value: p.Value})
	}
	for _, p := range slices.Backward(all) { // the first one wins
		dot := strings.LastIndexByte(p.Key, '.') + 1
		n, err := strconv.ParseFloat(unquoted(p.Value), 64)
		switch name := CanonicalKey(p.Key[dot:]); {
		case err != nil || !(n >= 1 && n < 1<<31) || otherPhase().MatchString(p.Key[:dot]):
		case epochsKey().MatchString(name):
			epochs = int(math.Ceil(n))
		case stepsKey().MatchString(name):
			steps = int(n)
		}
	}
	return cmp.Or(epochs, s.Epochs), steps
}
