package runs

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Gap says what an attempt did not inherit from the one before.
type Gap int

// Values of Gap.
const (
	// GapFiles means that any file may be absent. It is also the gap of an unknown reason, and of
	// several reasons.
	GapFiles Gap = iota
	// GapNone means that nothing is absent.
	GapNone
	// GapSaveReverted means that the last save was torn, and that an earlier one took its place.
	GapSaveReverted
	// GapSaveDropped means that the last save was torn, and that there may be no earlier one.
	GapSaveDropped
)

// HeldBack returns the fsm.Restored.Missing of an attempt that did not get the torn save of an
// earlier one. isReverted is set if it got a complete state from before that save.
func HeldBack(isReverted bool, attempt int, why, paths message.Message, command string) message.Message {
	if isReverted {
		return message.New("resume.held_back", "attempt", attempt, "why", why, "paths", paths, "command", command)
	}
	return message.New("resume.held_back_damaged", "attempt", attempt, "why", why, "paths", paths, "command", command)
}

var gaps = message.Causes[Gap]{
	"resume.held_back":         GapSaveReverted,
	"resume.held_back_damaged": GapSaveDropped,
	// Stored by earlier releases.
	"resume.file_reverted": GapSaveReverted,
	"resume.file_left_out": GapSaveDropped,
}

// GapOf decodes r.Missing.
func GapOf(r *fsm.Restored) Gap {
	if r.Missing.IsZero() {
		return GapNone
	}
	return gaps.Of(r.Missing)
}

// HasAllUsable reports whether the attempt got everything that another could resume from, so that
// the earlier files may be deleted once it has passed them. A torn save is of no use to any
// attempt.
func (g Gap) HasAllUsable() bool { return g == GapNone || g == GapSaveReverted || g == GapSaveDropped }

// HasSave reports whether the attempt certainly got a usable save, if the earlier one wrote any.
func (g Gap) HasSave() bool { return g == GapNone || g == GapSaveReverted }
