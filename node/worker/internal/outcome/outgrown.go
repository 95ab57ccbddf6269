package outcome

import (
	"math"
	"strconv"

	"github.com/deveronica/cvlab/fsm/message"
)

// Outgrown is the reason with which to kill an attempt that uses more than its share of a GPU. The exit record keeps it, so the attempt is
// reported as out of GPU memory also by a later daemon.
func Outgrown(used, share uint64) message.Message {
	gib := func(bytes uint64, round func(float64) float64) string {
		return strconv.FormatFloat(round(float64(bytes)/(1<<30)*100)/100, 'f', -1, 64)
	}
	return message.New("job.gpu_share_outgrown", "used", gib(used, math.Ceil), "share", gib(share, math.Round))
}

func isOutgrown(why message.Message) bool { return why.Code() == Outgrown(0, 0).Code() }
