package present

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// files fills in the size of an experiment's files and their expiry time.
func (s *Presenter) files(e *fsm.Experiment, x *api.Experiment) {
	x.DiskBytes = e.DiskBytes
	if d := e.FilesDeleted; d != nil {
		x.FilesDeleted = &api.FilesDeleted{At: d.At, By: d.By, Bytes: d.Bytes}
		x.FilesDeleted.Sentence = x.FilesDeleted.Codes.Say("sentence", FilesDeleted(e))
	}
	if s.expiries == nil {
		s.expiries = s.View.Expiries()
	}
	at, why := s.expiries.Of(e)
	x.FilesExpireAt = api.TimeOrNull(at)
	x.FilesKeptFor = why
}

// FilesDeleted returns a message that the files of an experiment, or of one of its earlier
// attempts, were deleted.
func FilesDeleted(e *fsm.Experiment) message.Message {
	switch d := e.FilesDeleted; {
	case d == nil:
		return message.New("api.earlier_files_deleted", "experiment", e.ID)
	case d.By == "":
		return message.New("api.files_expired", "experiment", e.ID, "date", d.At.Format(time.DateOnly))
	default:
		return message.New("api.files_deleted", "experiment", e.ID, "date", d.At.Format(time.DateOnly), "user", d.By)
	}
}

// CheckpointDeleted returns the error for a checkpoint that was deleted while its run kept its
// other files.
func CheckpointDeleted(experiment uint64, name string) error {
	what := message.New("files.checkpoint_deleted", "path", name, "experiment", experiment)
	return api.NewError(http.StatusNotFound, what, message.New("files.hint_best_stays", "experiment", experiment))
}

const day = 24 * time.Hour

// KeepWords formats a keep time for users, such as 90d.
func KeepWords(k fsm.Keep) string {
	d := k.Time()
	if d == 0 || d%day != 0 {
		return string(k)
	}
	return strconv.Itoa(int(d/day)) + "d"
}

// ParseKeep parses a keep time: 90d, 12w, 2y, forever, or default.
func ParseKeep(text string) (fsm.Keep, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	switch text {
	case string(fsm.KeepForever):
		return fsm.KeepForever, nil
	case "", "default":
		return "", nil
	}
	for unit, days := range map[string]int{"d": 1, "w": 7, "y": 365} {
		if n, err := strconv.Atoi(strings.TrimSuffix(text, unit)); err == nil && strings.HasSuffix(text, unit) && n > 0 && n*days <= maxKeepDays {
			return fsm.Keep((time.Duration(n*days) * day).String()), nil
		}
	}
	var d spec.Duration
	if err := d.Set(text); err != nil {
		return "", err
	}
	return fsm.Keep(time.Duration(d).String()), nil
}

// maxKeepDays is a hundred years. Use "forever" to retain files longer.
const maxKeepDays = 36_500
