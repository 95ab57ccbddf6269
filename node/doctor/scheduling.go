package doctor

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const checkScheduling = "scheduling"

// judgeScheduling suggests that an upgraded cluster avoid GPUs that are used outside the queue,
// until an administrator has decided either way.
func judgeScheduling(v fsm.View) []Finding {
	if v.Scheduling().OutsideDecided || !v.HasGPUs() {
		return nil
	}
	return []Finding{warning(checkScheduling, message.New("outside.not_avoided"), message.New("outside.not_avoided_fix"))}
}
