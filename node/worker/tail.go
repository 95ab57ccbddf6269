package worker

import (
	"bytes"
	"os"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

// tailSize is how much of the output is searched for the reason of a failure: launchers print the
// tracebacks of all ranks after it.
const tailSize = 64 << 10

// outputTail returns the masked end of an attempt's output. The tail is replicated and shown to
// every reader, so it is empty for a shell and whenever the run's secrets are not all known.
func (w *Worker) outputTail(token fsm.Token) []byte {
	v := w.o.Cluster.State().View()
	a := v.Attempt(token)
	if a == nil {
		return nil
	}
	e := v.Experiment(a.Experiment)
	if e == nil || v.Spec(e).Interactive {
		return nil
	}
	masks, err := w.masks.Of(v, e)
	if err != nil {
		w.o.Logger.Warn("the end of the output is not reported", "token", token.String(), "error", err)
		return nil
	}
	f, err := supervisor.OpenRegular(w.o.Records.LogPath(token.String()), os.O_RDONLY)
	if err != nil {
		return nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil
	}
	text := make([]byte, min(info.Size(), int64(tailSize+masks.All.Reach())))
	n, _ := f.ReadAt(text, info.Size()-int64(len(text)))
	text = text[:n]
	// Secrets that cross the tail's beginning or the output's end are only found in place.
	start := max(0, n-tailSize)
	starred := bytes.Clone(text)
	masks.All.InPlace(starred)
	return shortenStars(text[start:], starred[start:])
}

// shortenStars returns starred with *** for each masked stretch, which hides its length.
func shortenStars(original, starred []byte) []byte {
	out := make([]byte, 0, len(starred))
	for i := 0; i < len(starred); {
		n := len(starred[i:]) - len(bytes.TrimLeft(starred[i:], "*"))
		switch {
		case n == 0:
			out, n = append(out, starred[i]), 1
		case bytes.Equal(original[i:i+n], starred[i:i+n]): // the program's own stars
			out = append(out, starred[i:i+n]...)
		default:
			out = append(out, "***"...)
		}
		i += n
	}
	return out
}
