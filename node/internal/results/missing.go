package results

import (
	"errors"
	"io/fs"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm/message"
)

// errUnreachable is the cause of a *message.Error that names a file which cannot be fetched now.
var errUnreachable = errors.New("the file is unreachable")

// isGone reports whether reading again cannot succeed.
func isGone(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, runs.ErrLost) }

// missingFiles returns a message for each lost or unreachable file among joined errors.
func missingFiles(err error) (list []message.Message) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, one := range joined.Unwrap() {
			list = append(list, missingFiles(one)...)
		}
	} else if errors.Is(err, runs.ErrLost) || errors.Is(err, errUnreachable) {
		list = append(list, message.Within(err))
	}
	return list
}
